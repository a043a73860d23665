package filename

import (
	"path"
	"regexp"
	"strings"

	"srsx/lb"
)

var (
	// numberSuffix matches the one number that follows a stream's name in a segment's.
	numberSuffix = regexp.MustCompile(`^[-_.](\d+|init)$`)
	// SegmentSuffix also matches a Unix time before or after that number. Such a name may as well be
	// that of another stream's segment.
	SegmentSuffix = regexp.MustCompile(`([-_.]\d{10,})?[-_.](\d+|init)([-_.]\d{10,})?$`)
)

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
	return KindOf(file) != Playlist && !isRecording && numberSuffix.MatchString(rest)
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
