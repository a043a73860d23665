package describe

import "math"

// Spans of media time, in ms.
const (
	minSpan     = 900    // before a rate is reported
	shortWindow = 4000   // a window ends at the next key frame, so that it holds whole GOPs
	longWindow  = 12_000 // or without one
	maxStepBack = 3000   // a frame may arrive this late
	maxStep     = 60_000 // a slide may stand this long; a larger step is a new clock
)

// meter measures a track against its timestamps, which are in ms and wrap.
type meter struct {
	current, previous window

	start     uint32 // of the current window
	latest    uint32 // decoding time
	shown     uint32 // the latest presentation time
	key       uint32 // presentation time of the last key frame
	pending   uint32 // bytes of the latest frame, whose duration is not known yet
	started   bool
	hasKey    bool
	reordered bool
}

// window sums up the frames of a span.
type window struct {
	bytes       uint32
	span        uint32 // ms
	frames      uint32
	keyInterval uint32 // the longest, ms
}

// frame is the start of a picture, or of some sound.
type frame struct {
	at    uint32 // decoding time
	delay int32  // ms from then until it is shown
	isKey bool
}

// add counts a frame. Its bytes follow with [meter.addBytes].
func (m *meter) add(f frame) {
	step := int32(f.at - m.latest)
	shown := f.at + uint32(f.delay)
	switch {
	case !m.started, step > maxStep, step < -maxStepBack:
		*m = meter{previous: m.previous, start: f.at, latest: f.at, shown: shown, started: true, reordered: m.reordered}
	case step < 0: // sent again after a loss
		m.current.frames++
	default:
		m.advance(f.at, shown)
	}
	if f.isKey {
		m.markKey(shown)
	}
	if m.current.span >= longWindow {
		m.endWindow()
	}
}

// advance completes the latest frame, because the next one starts.
func (m *meter) advance(at, shown uint32) {
	m.current.frames++
	m.current.bytes += m.pending
	m.current.span = at - m.start
	m.pending = 0
	m.latest = at
	if int32(shown-m.shown) < 0 {
		m.reordered = true
	} else {
		m.shown = shown
	}
}

// markKey says that the frame that is shown at a time is a key frame.
func (m *meter) markKey(shown uint32) {
	if m.hasKey {
		if int32(shown-m.key) <= 0 {
			return
		}
		m.current.keyInterval = max(m.current.keyInterval, shown-m.key)
	}
	m.key = shown
	m.hasKey = true
	if m.current.span >= shortWindow {
		m.endWindow()
	}
}

func (m *meter) endWindow() {
	m.previous = m.current
	m.current = window{}
	m.start = m.latest
}

func (m *meter) addBytes(n int) { m.pending += uint32(n) }

// measured returns the last whole window, or else the first as far as it goes.
func (m *meter) measured() (window, bool) {
	if m.previous.span > 0 {
		return m.previous, true
	}
	return m.current, m.current.span >= minSpan
}

func (m *meter) bitRate() int {
	w, ok := m.measured()
	if !ok {
		return 0
	}
	return int(min(uint64(w.bytes)*8000/uint64(w.span), math.MaxInt32))
}

// frameRate rounds to two decimals, and hides the error of timestamps in whole ms.
func (m *meter) frameRate() float64 {
	w, ok := m.measured()
	if !ok {
		return 0
	}
	rate := float64(w.frames) * 1000 / float64(w.span)
	whole := math.Round(rate)
	if math.Abs(rate-whole) <= rate/float64(w.span) {
		return whole
	}
	return math.Round(rate*100) / 100
}

// keyFrameInterval is in seconds. While a key frame is overdue, it is the time since the last one.
func (m *meter) keyFrameInterval() float64 {
	longest := max(m.current.keyInterval, m.previous.keyInterval)
	sinceKey := uint32(max(int32(m.shown-m.key), 0))
	isTelling := longest > 0 || sinceKey >= shortWindow
	if m.hasKey && isTelling {
		longest = max(longest, sinceKey)
	}
	return math.Round(float64(longest)/10) / 100
}
