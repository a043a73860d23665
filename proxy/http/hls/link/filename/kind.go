// Package filename says what the path of an HLS file tells: its kind, its series and its stream.
package filename

import (
	"path"
	"regexp"
	"strings"
)

// Kind is what a file's extension says about it.
type Kind int

// Kinds of files. A live one is an endless stream, such as HTTP-FLV.
const (
	Unknown Kind = iota
	Playlist
	Segment
	Live
	LiveOrSegment
)

// KindOf returns the kind of a path or of an extension, in any case.
func KindOf(file string) Kind {
	switch strings.ToLower(path.Ext(file)) {
	case ".m3u8", ".mpd":
		return Playlist
	case ".m4s", ".mp4", ".m4a", ".m4v", ".cmfv", ".cmfa", ".ac3", ".ec3", ".key", ".vtt", ".webvtt":
		return Segment
	case ".flv":
		return Live
	case ".ts", ".aac", ".mp3":
		return LiveOrSegment
	default:
		return Unknown
	}
}

// MayBeRecording reports whether a file is of a format that origins record in.
func MayBeRecording(file string) bool {
	ext := path.Ext(file)
	isWholeMP4 := strings.EqualFold(ext, ".mp4") && !IsInit(file)
	return isWholeMP4 || KindOf(ext) == Live
}

// PlainName matches a file name that needs no escaping and is not only dots.
var PlainName = regexp.MustCompile(`^\.*[\w-][\w.-]*$`)

// IsInit reports whether a file is named like init.mp4, video-init.mp4 or init-stream0.m4s.
func IsInit(file string) bool {
	name := strings.TrimSuffix(path.Base(file), path.Ext(file))
	return strings.HasSuffix(name, "init") || strings.HasPrefix(name, "init-") || strings.HasPrefix(name, "init_")
}
