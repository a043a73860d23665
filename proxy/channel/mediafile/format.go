package mediafile

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
)

// readIndex recognizes the format of a file by its first bytes, and returns its index.
func readIndex(file *io.SectionReader) (*index, error) {
	const sniffed = 512 // bytes that http.DetectContentType reads
	buffer := make([]byte, min(file.Size(), sniffed))
	_, err := file.ReadAt(buffer, 0)
	if err != nil {
		return nil, err
	}
	head := string(buffer)
	x := &index{file: file}
	switch {
	case strings.HasPrefix(head, "FLV"):
		err = readFLV(x)
	case hasAt(head, 4, "ftypheic", "ftypmif1", "ftypavif"):
		err = errors.New("it is a HEIF or AVIF picture, not FLV or MP4; save it as PNG first")
	case hasAt(head, 4, "ftyp", "styp", "moov", "moof", "mdat", "wide", "free", "skip"):
		err = readMP4(x)
	default:
		err = otherFormat(head)
	}
	if err != nil {
		return nil, err
	}
	return x, x.prepare()
}

func hasAt(head string, offset int, marks ...string) bool {
	rest := head[min(offset, len(head)):]
	return slices.ContainsFunc(marks, func(mark string) bool { return strings.HasPrefix(rest, mark) })
}

// otherFormat says what a file is instead of FLV or MP4. It quotes nothing of the content.
func otherFormat(head string) error {
	const tsPacket, tsSync = 188, "\x47"
	mediaType := http.DetectContentType([]byte(head))
	family, name, _ := strings.Cut(mediaType, "/")
	switch {
	case family == "image":
		return fromPicture.because("it is a %s picture, not FLV or MP4", strings.ToUpper(name))
	case mediaType == "video/webm":
		return encodeAll.because("it is WebM or Matroska, not FLV or MP4")
	case family == "video", family == "audio", name == "ogg":
		return encodeAll.because("its format is %s, not FLV or MP4", mediaType)
	case hasAt(head, 0, "version https://git-lfs"):
		return errors.New("it is a pointer of Git LFS; run git lfs pull to get the file")
	case strings.HasPrefix(name, "html"):
		return errors.New("it is a web page, not FLV or MP4; download the file again")
	case family == "text":
		return errors.New("it is text, not FLV or MP4")
	case hasAt(head, 0, tsSync) && hasAt(head, tsPacket, tsSync):
		return remux.because("it is MPEG-TS, not FLV or MP4")
	default:
		return encodeAll.because("it is not FLV or MP4")
	}
}
