package fanout

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pion/rtcp"

	"srsx/lb/jobs"
)

// With simulcast (RFC 8853) each layer is a track. A viewer gets the layer that it requested, or
// else the largest that its network carries. It switches at a key frame.

const (
	maxLayers = 8 // per source

	// A viewer steps down above highLoss, and may step up below lowLoss.
	highLoss = 0.1
	lowLoss  = 0.02
)

// rateMeter measures a track. Only its atomic fields may be read concurrently.
type rateMeter struct {
	lastSeen atomic.Int64 // nanoseconds of [jobs.Steady]
	rate     atomic.Int64 // bytes per second

	since time.Time
	bytes int64
}

func (p *rateMeter) count(bytes int, now time.Time) {
	p.lastSeen.Store(jobs.Steady(now).UnixNano())
	p.bytes += int64(bytes)
	switch past := now.Sub(p.since); {
	case p.since.IsZero():
		p.since = now
	case past >= time.Second:
		p.rate.Store(p.bytes * int64(time.Second) / int64(past))
		p.since = now
		p.bytes = 0
		return
	default:
	}
	p.rate.CompareAndSwap(0, p.bytes) // a rough estimate for the first second
}

// find returns a layer's track, or nil. s.mu must be held.
func (s *Stream) find(k Kind, layer string) *track {
	for _, t := range s.tracks[k] {
		if t.active && t.layer == layer {
			return t
		}
	}
	return nil
}

// track finds or creates a layer's track. It returns nil at maxLayers.
func (s *Stream) track(k Kind, layer string) *track {
	s.mu.RLock()
	t := s.find(k, layer)
	first := s.tracks[k][0]
	s.mu.RUnlock()
	if t != nil {
		return t
	}
	other := first.sibling()
	s.mu.Lock()
	defer s.mu.Unlock()
	t = s.find(k, layer)
	switch {
	case t != nil:
		return t
	case !first.active: // a source's first layer continues the previous source's track
		other = first
	case len(s.tracks[k]) == maxLayers:
		return nil
	default:
		s.tracks[k] = append(s.tracks[k], other)
	}
	other.active = true
	other.layer = layer
	return other
}

// sibling returns an empty track on the same timeline.
func (t *track) sibling() *track {
	t.writing.Lock()
	defer t.writing.Unlock()
	other := newTrack(t.kind)
	other.clock = t.clock
	other.names = t.names
	other.stamp = t.stamp
	other.lastWrite = t.lastWrite
	other.newSource = true
	return other
}

func (s *Stream) layers() []*track {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.tracks[Video]
}

// layerSelector chooses one viewer's layer.
type layerSelector struct {
	requested string // layer name; empty: automatic
	tooLarge  *track // stay below this layer; nil: no limit

	backoff time.Duration
	clean   time.Time // start of the loss-free period
	raised  time.Time // last step up

	track  *track // layer at the last report
	sent   uint32 // packets sent before the last report
	resent int    // packets since the last report
}

func (c *layerSelector) pick(layers []*track, now time.Time) *track {
	if len(layers) == 1 {
		return layers[0]
	}
	bySize := slices.DeleteFunc(slices.Clone(layers), func(t *track) bool {
		return jobs.Steady(now).UnixNano()-t.meter.lastSeen.Load() > int64(layerTimeout)
	})
	if len(bySize) == 0 {
		return layers[0]
	}
	if requested := slices.IndexFunc(bySize, func(t *track) bool { return c.requested != "" && t.layer == c.requested }); requested >= 0 {
		return bySize[requested]
	}
	slices.SortFunc(bySize, func(a, b *track) int { return cmp.Compare(a.meter.rate.Load(), b.meter.rate.Load()) })
	if at := slices.Index(bySize, c.tooLarge); at >= 0 {
		return bySize[max(at-1, 0)]
	}
	return bySize[len(bySize)-1]
}

// onReport adapts the choice to the loss in a receiver report.
func (c *layerSelector) onReport(r rtcp.ReceptionReport, o *output, layers []*track, now time.Time) {
	sent := o.packets - c.sent
	resent := c.resent
	same := o.track == c.track
	c.sent = o.packets
	c.resent = 0
	c.track = o.track
	if len(layers) == 1 || !same || sent == 0 {
		return // a report that spans two layers is meaningless
	}
	// The report does not count packets that were retransmitted in time.
	lost := max(float64(r.FractionLost)/256, float64(resent)/float64(sent))
	switch {
	case lost > highLoss:
		if now.Sub(c.raised) < 2*c.backoff { // the last step up failed
			c.backoff = min(2*c.backoff, maxBackoff)
		} else {
			c.backoff = minBackoff
		}
		c.tooLarge = o.track
		c.clean = now
	case lost > lowLoss || c.tooLarge == nil:
		c.clean = now
	case now.Sub(c.clean) >= c.backoff:
		c.tooLarge = above(c.tooLarge, layers)
		c.clean = now
		c.raised = now
	default:
	}
}

// above returns the next larger layer, or nil.
func above(than *track, layers []*track) (next *track) {
	for _, t := range layers {
		if rate := t.meter.rate.Load(); rate > than.meter.rate.Load() && (next == nil || rate < next.meter.rate.Load()) {
			next = t
		}
	}
	return next
}
