package edge

import (
	"context"
	"io"
	"slices"
)

// RTPViewer reads a pulled stream as RTP. All viewers share the same packets. Only Backlog is safe for concurrent use.
type RTPViewer struct {
	watcher     *Watcher
	conversion  *conversion
	description []byte
	batch       [][]byte
}

// RTP waits until the stream's tracks are known. It fails like [Watcher.Next]. After success, use and close
// only the result.
func (w *Watcher) RTP(ctx context.Context) (*RTPViewer, error) {
	tracks, err := w.awaitTracks(ctx, true)
	if err != nil {
		return nil, err
	}

	s := w.stream
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.latest.last {
		return nil, w.pullError(io.EOF)
	}

	c := s.conversionOf(tracks)
	c.viewers++

	return &RTPViewer{watcher: w, conversion: c, description: c.packetizer.Description()}, nil
}

// Description returns the SDP, or nil if RTP can carry none of the tracks.
func (v *RTPViewer) Description() []byte { return v.description }

// LeftOut names the codecs of the tracks that the description lacks.
func (v *RTPViewer) LeftOut() []string { return v.conversion.packetizer.LeftOut() }

// HasBFrames is [packetizer.Packetizer.HasBFrames].
func (v *RTPViewer) HasBFrames() bool {
	v.watcher.stream.mu.Lock()
	defer v.watcher.stream.mu.Unlock()

	return v.conversion.packetizer.HasBFrames()
}

// Start moves the viewer to the cached key frame, or makes it wait for the next one.
func (v *RTPViewer) Start(fromCache bool) { //nolint:revive // the caller computes it
	w := v.watcher
	s := w.stream
	s.mu.Lock()
	defer s.mu.Unlock()

	w.pos = s.newCursor()
	if !fromCache {
		w.pos.at = s.latest
	}
}

// Next waits for packets and returns those that are available; see [packetizer.Packetizer.Append]. They must not be
// changed, and the list is valid until the next call. It fails like [Watcher.Next], or with [proxy.ErrCodecChanged].
func (v *RTPViewer) Next(ctx context.Context) ([][]byte, error) {
	for {
		err := v.collect()
		if len(v.batch) > 0 { // the next call returns the error
			return v.batch, nil
		}
		if err != nil {
			return nil, err
		}

		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-v.watcher.ready:
		}
	}
}

// collect fills the batch. It leaves a large backlog in the stream, where the limit on lag applies.
func (v *RTPViewer) collect() error {
	w := v.watcher
	w.stream.mu.Lock()
	defer w.stream.mu.Unlock()

	clear(v.batch)
	v.batch = v.batch[:0]
	if v.conversion.err != nil {
		return v.conversion.err
	}

	for size := 0; size < maxBatch; {
		s, err := w.advance()
		if s == nil {
			return w.pullError(err)
		}

		if s.rtp != nil && len(s.rtp[v.conversion.tracks]) > 0 {
			packets := s.rtp[v.conversion.tracks]
			v.batch = append(v.batch, packets)
			size += len(packets)
		}
	}

	return nil
}

// Backlog returns the bytes of media that wait for the viewer.
func (v *RTPViewer) Backlog() int {
	s := v.watcher.stream
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.unwritten(v.watcher.pos)
}

// Close ends the subscription. It may be called twice.
func (v *RTPViewer) Close() {
	s := v.watcher.stream
	s.mu.Lock()
	if !v.watcher.closed {
		v.conversion.viewers--
		s.conversions = slices.DeleteFunc(s.conversions, func(c *conversion) bool { return c.viewers == 0 })
	}
	s.mu.Unlock()

	v.watcher.Close()
}
