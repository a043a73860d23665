package rtmp

import (
	"bytes"
	"slices"

	"srsx/proxy/media/splice"
	"srsx/proxy/transport/rtmpwire"
)

// Limits of a headerCache, far above what encoders send.
const (
	maxHeaders     = 64
	maxHeaderBytes = 256 << 10
)

// headerCache holds an encoder's last metadata and codec headers, oldest first.
type headerCache struct {
	all       []cachedHeader
	hasVideo  bool
	lastVideo uint32 // timestamp
	latest    uint32 // timestamp of the last message
}

type cachedHeader struct {
	track   splice.Track
	message rtmpwire.Message
}

// observe notes an encoder's media message.
func (h *headerCache) observe(m *rtmpwire.Message) {
	h.latest = m.Timestamp
	if m.Type == rtmpwire.TypeVideo {
		h.hasVideo = true
		h.lastVideo = m.Timestamp
	}
	for part := range m.Parts {
		if kind, track := classify(&part); kind == splice.Header {
			h.put(track, part)
		}
	}
}

func classify(m *rtmpwire.Message) (splice.Kind, splice.Track) {
	media, _ := viewOf(m)
	return splice.Classify(media)
}

func (h *headerCache) put(track splice.Track, m rtmpwire.Message) {
	h.all = slices.DeleteFunc(h.all, func(old cachedHeader) bool { return old.track == track })
	size := len(m.Body)
	for _, other := range h.all {
		size += len(other.message.Body)
	}
	if len(h.all) < maxHeaders && size <= maxHeaderBytes {
		m.Body = bytes.Clone(m.Body)
		h.all = append(h.all, cachedHeader{track, m})
	}
}

// messages returns the headers to send before a frame with a timestamp. Metadata comes first, at 0.
func (h *headerCache) messages(timestamp uint32) (all []*rtmpwire.Message) {
	for _, header := range h.all {
		m := header.message
		m.Timestamp = timestamp
		if header.track.Type == splice.Data {
			m.Timestamp = 0
			all = slices.Insert(all, 0, &m)
		} else {
			all = append(all, &m)
		}
	}
	return all
}

// isEntry reports whether an origin can start with m: a key frame, or audio without recent video.
func (h *headerCache) isEntry(m *rtmpwire.Message) bool {
	const videoTimeout = 3000 // ms
	for part := range m.Parts {
		kind, _ := classify(&part)
		alone := !h.hasVideo || int32(part.Timestamp-h.lastVideo) > videoTimeout
		isSoundAlone := kind == splice.Frame && part.Type == rtmpwire.TypeAudio && alone
		if kind == splice.KeyFrame || isSoundAlone {
			return true
		}
	}
	return false
}
