package link

import (
	"path"
	"regexp"
	"strconv"
	"strings"

	"srsx/lb"
)

// Kind is what a file's extension says about it.
type Kind int

// Kinds of files. A live one is an endless stream, such as HTTP-FLV.
const (
	UnknownKind Kind = iota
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
		return UnknownKind
	}
}

// IsManifest reports whether a file is a playlist of DASH.
func IsManifest(file string) bool { return strings.EqualFold(path.Ext(file), NamedManifest) }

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

// Series is the name of consecutive segments without their number.
type Series struct {
	Stem, ext string
	Numbered  bool
}

// SeriesOf returns the series of a file. A playlist is a series of its own.
func SeriesOf(file string) Series {
	ext := path.Ext(file)
	name := file[:len(file)-len(ext)]
	if KindOf(ext) == Playlist {
		return Series{Stem: name, ext: ext}
	}
	stem := strings.TrimRight(name, "0123456789")
	return Series{Stem: stem, ext: ext, Numbered: stem != name}
}

// Scope is the series as a MAC covers it.
func (s Series) Scope() string { return s.Stem + "/" + s.ext + "/" + strconv.FormatBool(s.Numbered) }

// SegmentSuffix matches the number that follows a stream's name in a segment's, and a Unix time before or after it.
// A name with a time may as well be that of another stream's segment.
var SegmentSuffix = regexp.MustCompile(`([-_.]\d{10,})?[-_.](\d+|init)([-_.]\d{10,})?$`)

// afterName returns what follows /app/name in a path, without the extension.
func afterName(stream lb.Stream, file string) (rest string, ok bool) {
	return strings.CutPrefix(strings.TrimSuffix(file, path.Ext(file)), "/"+stream.App+"/"+stream.Name)
}

// IsOwnFile reports whether a path is app/name.m3u8 or app/name-7.ts. No other stream has such a file,
// whereas name-7.mp4 may be a recording of the stream name-7.
func IsOwnFile(stream lb.Stream, file string) bool {
	rest, ok := afterName(stream, file)
	if !ok || rest == "" {
		return ok
	}
	isWholeMP4 := strings.EqualFold(path.Ext(file), ".mp4") && !strings.HasSuffix(rest, "init")
	isRecording := KindOf(file) == Live || isWholeMP4

	number := rest[1:]
	isNumber := number == "init" || (number != "" && strings.TrimLeft(number, "0123456789") == "")
	return KindOf(file) != Playlist && !isRecording && isNumber && strings.ContainsAny(rest[:1], "-_.")
}

// IsInFolder reports whether a path is in the folder app/name.
func IsInFolder(stream lb.Stream, file string) bool {
	return path.Dir(file) == "/"+stream.App+"/"+stream.Name
}

// IsNamedAfter reports whether a file is probably a stream's, by its name or its folder.
func IsNamedAfter(stream lb.Stream, file string) bool {
	rest, ok := afterName(stream, file)
	if !ok {
		return false
	}
	isSegment := KindOf(file) != Playlist && SegmentSuffix.FindString(rest) == rest
	return rest == "" || isSegment || strings.LastIndexByte(rest, '/') == 0
}
