package edge

import "time"

// The life of a pull.
const (
	lingerTime = 10 * time.Second // a pull outlives its last viewer by this much
	// minMediaWait is the time that a session gets for its first media, however late it has opened.
	minMediaWait = time.Second
	// refusalTTL is how long a refusal is repeated without asking upstream.
	refusalTTL = time.Second
	// refusalWait is how long viewers wait for the first media before they are accepted. SRS accepts
	// a player first, then asks on_play, and refuses by closing.
	refusalWait = 500 * time.Millisecond
	// lateRefusalWait replaces it for a viewer with parameters, whose own attempt comes only after the refusal. An SRT
	// caller gives up after 3 s.
	lateRefusalWait = 4 * refusalWait
	// slowRefusalTTL replaces refusalTTL for a denial that took longer than refusalWait.
	slowRefusalTTL = 10 * time.Second

	peerTimeout = 2 * time.Second // for the dial of a peer; see Via
)

// Silence from upstream.
const (
	// staleAfter is the time without media after which a live upstream counts as unpublished.
	staleAfter = 2 * time.Second

	// A hung upstream and a paused encoder look the same, so silence causes a reconnect. The limit
	// doubles while reconnecting brings no new media (ADR 0019).
	minSilence = 2 * staleAfter
	maxSilence = time.Minute

	// A header starts a new run if it comes within restartWindow after a silence of restartSilence.
	// The window covers the old encoder's last frames, which SRS holds back until then.
	restartSilence = time.Second
	restartWindow  = 200 * time.Millisecond
)

// The tracks of a stream.
const (
	// A stream that starts with one track gets this long to show the other.
	trackWait          = 300 * time.Millisecond
	announcedTrackWait = time.Second // if a header or the metadata names it

	// A track has stopped when the other has run alone this long. Slide shows have rare pictures.
	audioTimeout = 4 * time.Second
	videoTimeout = 10 * time.Second
)

// Viewers.
const (
	// defaultMaxLag is the default of [Hub.MaxLag].
	defaultMaxLag = 8 * time.Second
	// keyFrameTimeout bounds the wait for a key frame: encoders with intra refresh send only one.
	keyFrameTimeout = 3 * time.Second
	// pausedTimeout replaces the write timeout during a pause, when a player may stop reading.
	pausedTimeout = 3 * time.Minute
	// videoGrace is how long a batch waits for a video frame after its window.
	videoGrace = 50 * time.Millisecond
)
