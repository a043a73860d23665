package continuity

import "srsx/proxy/origin/fingerprint"

// Cut returns a media playlist without the segments before a sequence number, or nil if none is left.
// The others keep their numbers, keys and maps.
func Cut(text string, from int) []byte {
	w := parse(text, fingerprint.Full{})
	if w == nil || from >= w.next() {
		return nil
	}

	w.Segments = w.between(from, w.next())
	return w.render("")[0].Text
}
