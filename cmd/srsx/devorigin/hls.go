package devorigin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"srsx/proxy/edge"
	"srsx/proxy/media/remux"
)

const (
	segmentTime         = 2 * time.Second
	maxSegment          = 32 << 20 // bytes, for a stream without key frames
	playlistLength      = 6
	hlsIdleTimeout      = time.Minute
	firstSegmentTimeout = 8 * time.Second
)

type segment struct {
	number int
	length time.Duration
	body   []byte
}

// segmenter holds the latest HLS segments of a stream.
type segmenter struct {
	ready chan struct{} // closed with the first segment
	idle  *time.Timer

	mu       sync.Mutex
	segments []segment // guarded by mu
}

// segmenterOf starts a segmenter on demand. It runs until the stream ends or requests stop.
func (o *Origin) segmenterOf(ctx context.Context, name string) *segmenter {
	o.mu.Lock()
	defer o.mu.Unlock()
	if s := o.hls[name]; s != nil {
		s.idle.Reset(hlsIdleTimeout)
		return s
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s := &segmenter{ready: make(chan struct{}), idle: time.AfterFunc(hlsIdleTimeout, cancel)}
	o.hls[name] = s
	v := o.hub.Play(name)
	c := newCutter(s.add)
	go func() {
		defer v.Close()
		for batch, err := v.Next(ctx); err == nil; batch, err = v.Next(ctx) {
			for _, m := range batch {
				c.write(m)
			}
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.hls, name)
	}()
	return s
}

func (s *segmenter) add(p segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.segments) == 0 {
		close(s.ready)
	}
	s.segments = append(s.segments[max(0, len(s.segments)+1-playlistLength):], p)
}

// window returns the current segments and counts as a request.
func (s *segmenter) window() []segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle.Reset(hlsIdleTimeout)
	return s.segments
}

// cutter starts each segment at a random access point.
type cutter struct {
	mux   remux.Muxer
	open  segment
	began uint32 // ms: timestamp of its first message
	done  func(segment)
}

func newCutter(done func(segment)) *cutter {
	// Numbering from the clock keeps the sequence growing across restarts.
	return &cutter{open: segment{number: int(time.Now().Unix())}, done: done}
}

func (c *cutter) write(m edge.Message) {
	length := time.Duration(int32(m.Timestamp-c.began)) * time.Millisecond
	back := length < 0 // the publisher's clock was reset
	due := len(c.open.body) == 0 || back || length >= segmentTime
	canCut := due && c.mux.IsRandomAccess(m)
	if canCut || len(c.open.body) > maxSegment {
		if len(c.open.body) > 0 {
			c.open.length = length
			if back {
				c.open.length = segmentTime
			}
			c.done(c.open)
			c.open.number++
		}
		c.open.body = c.mux.AppendTables(nil)
		c.began = m.Timestamp
	}
	if added := c.mux.Append(c.open.body, m); len(c.open.body) > 0 {
		c.open.body = added
	}
}

// playlist needs at least one segment.
func playlist(name string, segments []segment) []byte {
	longest := segmentTime
	for _, seg := range segments {
		longest = max(longest, seg.length)
	}
	b := fmt.Appendf(nil, "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-TARGETDURATION:%d\n#EXT-X-MEDIA-SEQUENCE:%d\n",
		int((longest+time.Second-1)/time.Second), segments[0].number)
	for _, seg := range segments {
		b = fmt.Appendf(b, "#EXTINF:%.3f,\n%s-%d.ts\n", seg.length.Seconds(), name, seg.number)
	}
	return b
}
