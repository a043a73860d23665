package rewrite

import "bytes"

const (
	// longPlaylist is a number of segments. Those with a lower sequence number keep their full hint,
	// so that no URI changes when a playlist becomes long (RFC 8216 section 6.2.1).
	longPlaylist = 1000
	segmentTag   = "#EXTINF:"
)

// IsLong reports whether a playlist has so many segments that the later ones get short hints.
func IsLong(text []byte) bool {
	return len(text) > longPlaylist*len(segmentTag) && bytes.Count(text, []byte(segmentTag)) > longPlaylist
}

// Expect tells from its start whether a playlist of size bytes is long, if it is not in memory.
func (r *Rewriter) Expect(start []byte, size int64) {
	r.long = int64(bytes.Count(start, []byte(segmentTag)))*size > longPlaylist*int64(len(start))
}
