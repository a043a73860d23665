// Package mediafile plays an FLV or MP4 file as an endless feed of FLV tags.
//
// [New] reads the place and time of every frame into an index, and chooses the part that can be
// repeated. A [Loop] then reads one frame at a time, so only the index stays in memory: 32 bytes for
// each frame. The picture must be H.264 or HEVC, and the sound AAC. Either may be missing.
package mediafile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"srsx/proxy/media/codec"
)

// File is an open media file. Several loops may play it at once.
type File struct {
	file   *os.File
	opened fs.FileInfo
	index  *index
}

// New examines an open file, and closes it after an error. The content decides the format, not the
// name. An error names the path and the cause, and the ffmpeg command that repairs the file if one does.
func New(file *os.File) (*File, error) {
	f := &File{file: file}
	err := f.examine()
	if err != nil {
		_ = file.Close() // it was only read
		return nil, explain(file.Name(), err)
	}
	return f, nil
}

func (f *File) examine() (err error) {
	f.opened, err = f.file.Stat()
	if err != nil {
		return err
	}
	err = checkRegular(f.opened)
	if err != nil {
		return err
	}
	f.index, err = readIndex(io.NewSectionReader(f.file, 0, f.opened.Size()))
	return err
}

func checkRegular(info fs.FileInfo) error {
	switch {
	case info.IsDir():
		return errors.New("it is a folder; name an FLV or MP4 file in it")
	case !info.Mode().IsRegular():
		return errors.New("it is not a regular file")
	case info.Size() == 0:
		return errors.New("the file is empty")
	default:
		return nil
	}
}

// Close closes the file. Its loops fail from then on.
func (f *File) Close() error { return f.file.Close() }

// String returns the codecs and the length of one pass, such as "H.264 and AAC, 10s".
func (f *File) String() string {
	var codecs []string
	for _, t := range []*track{&f.index.video, &f.index.audio} {
		if len(t.frames) > 0 {
			codecs = append(codecs, strings.Replace(t.codec, codec.H265, "HEVC", 1))
		}
	}
	return fmt.Sprintf("%s, %v", strings.Join(codecs, " and "), f.index.period.Round(time.Millisecond))
}

// Warnings says how the feed differs from what a player shows of the file, and what delays its
// viewers. Each names the path.
func (f *File) Warnings() (warnings []string) {
	for _, w := range f.index.warnings {
		warnings = append(warnings, explain(f.file.Name(), w).Error())
	}
	return warnings
}

// Replaced reports whether the path now leads to another file, as after an update of a Kubernetes
// volume. The loops go on with the old content.
func (f *File) Replaced() bool {
	now, err := os.Stat(f.file.Name())
	return err == nil && !os.SameFile(now, f.opened)
}

// read fills b from an offset. It fails if the file was written to, because the index then points
// into other data.
func (f *File) read(b []byte, offset int64) error {
	_, readErr := f.file.ReadAt(b, offset)
	now, err := f.file.Stat()
	if err != nil {
		return explain(f.file.Name(), err)
	}
	unchanged := now.Size() == f.opened.Size() && now.ModTime().Equal(f.opened.ModTime())
	if !unchanged {
		return explain(f.file.Name(), errors.New("the file changed while it was playing"))
	}
	if readErr != nil {
		return explain(f.file.Name(), readErr)
	}
	return nil
}
