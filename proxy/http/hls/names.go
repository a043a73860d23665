package hls

import (
	"path"
	"regexp"
	"strconv"
	"strings"

	"srsx/lb"
)

var (
	// numberSuffix matches the one number that follows a stream's name in a segment's.
	numberSuffix = regexp.MustCompile(`^[-_.](\d+|init)$`)
	// segmentSuffix also matches a Unix time before or after that number. Such a name may as well be
	// that of another stream's segment.
	segmentSuffix = regexp.MustCompile(`([-_.]\d{10,})?[-_.](\d+|init)([-_.]\d{10,})?$`)
)

// afterName returns what follows /app/name in a path, without the extension.
func afterName(stream lb.Stream, file string) (rest string, ok bool) {
	return strings.CutPrefix(strings.TrimSuffix(file, path.Ext(file)), "/"+stream.App+"/"+stream.Name)
}

// isOwnFile reports whether a path is app/name.m3u8 or app/name-7.ts. No other stream has such a file,
// whereas name-7.mp4 may be a recording of the stream name-7.
func isOwnFile(stream lb.Stream, file string) bool {
	rest, ok := afterName(stream, file)
	if !ok || rest == "" {
		return ok
	}
	isWholeMP4 := strings.EqualFold(path.Ext(file), ".mp4") && !strings.HasSuffix(rest, "init")
	isRecording := kindOf(file) == liveFile || isWholeMP4
	return kindOf(file) != playlistFile && !isRecording && numberSuffix.MatchString(rest)
}

// isInFolder reports whether a path is in the folder app/name.
func isInFolder(stream lb.Stream, file string) bool {
	return path.Dir(file) == "/"+stream.App+"/"+stream.Name
}

// isNamedAfter reports whether a file is probably a stream's, by its name or its folder.
func isNamedAfter(stream lb.Stream, file string) bool {
	rest, ok := afterName(stream, file)
	if !ok {
		return false
	}
	isSegment := kindOf(file) != playlistFile && segmentSuffix.FindString(rest) == rest
	return rest == "" || isSegment || strings.LastIndexByte(rest, '/') == 0
}

// series is the name of consecutive segments without their number.
type series struct {
	stem, ext string
	numbered  bool
}

func seriesOf(file string) series {
	ext := path.Ext(file)
	name := file[:len(file)-len(ext)]
	if kindOf(ext) == playlistFile {
		return series{stem: name, ext: ext}
	}
	stem := strings.TrimRight(name, "0123456789")
	return series{stem: stem, ext: ext, numbered: stem != name}
}

// scope is the series as a MAC covers it.
func (s series) scope() string { return s.stem + "/" + s.ext + "/" + strconv.FormatBool(s.numbered) }

// contains is a cheaper form of s == seriesOf(file).
func (s series) contains(file string) bool {
	rest, hasStem := strings.CutPrefix(file, s.stem)
	number, hasExt := strings.CutSuffix(rest, s.ext)
	isNumber := !strings.ContainsFunc(number, func(c rune) bool { return c < '0' || c > '9' })
	return hasStem && hasExt && isNumber && s.numbered == (number != "")
}
