package mediafile

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

// repair is an ffmpeg command. FILE stands for the path.
type repair string

const (
	videoOptions = "-vf 'scale=trunc(iw/2)*2:trunc(ih/2)*2' -c:v libx264 -pix_fmt yuv420p -r 30 -g 60"
	audioOptions = "-c:a aac -ac 2 -ar 48000"

	remux       repair = "ffmpeg -i FILE -c copy fixed.mp4"
	shorten     repair = "ffmpeg -i FILE -t 3600 -c copy fixed.mp4"
	encodeAudio repair = "ffmpeg -i FILE -c:v copy " + audioOptions + " fixed.mp4"
	encodeVideo repair = "ffmpeg -i FILE " + videoOptions + " -c:a copy fixed.mp4"
	encodeAll   repair = "ffmpeg -i FILE " + videoOptions + " " + audioOptions + " fixed.mp4"
	fromPicture repair = "ffmpeg -stream_loop -1 -i FILE -f lavfi -i anullsrc -t 10 " + videoOptions + " " + audioOptions + " fixed.mp4"
	holdPicture repair = "ffmpeg -i FILE -vf tpad=stop=-1:stop_mode=clone -shortest -c:v libx264 -r 30 -g 60 -c:a copy fixed.mp4"
)

// fileError is a fault of a file that ffmpeg can repair.
type fileError struct {
	cause  string
	repair repair
}

func (e *fileError) Error() string { return e.cause }

// because returns the error for a cause that the command repairs.
func (r repair) because(format string, args ...any) error {
	return &fileError{cause: fmt.Sprintf(format, args...), repair: r}
}

// explain adds the path to an error, and the command that repairs the file.
func explain(path string, err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("%s: %w", path, pathErr.Err)
	}
	if fileErr, ok := errors.AsType[*fileError](err); ok {
		command := strings.Replace(string(fileErr.repair), "FILE", shellQuote(path), 1)
		return fmt.Errorf("%s: %w; to repair it, run: %s", path, err, command)
	}
	return fmt.Errorf("%s: %w", path, err)
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

func shellQuote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
