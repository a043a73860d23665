package live

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
	"srsx/proxy/transport/http1"
)

// output joins successive bodies into the one that a player gets. It writes only whole messages,
// since an origin may die in the middle of one.
type output struct {
	write   func([]byte)
	chunked bool
	started bool       // a message was written
	spliced bool       // the current body is not the first
	flowing bool       // it has had a frame
	tracks  flv.Tracks // of the player's FLV header
	retries uint8      // bodies in a row that were dropped for errTracks

	replay   splice.Replay   // of the current body
	timeline splice.Timeline // last, because it is large and each frame needs the fields above
}

// errTracks means that an FLV header lacks a track of the player's. SRS guesses the tracks from the
// first frames that it has, and drops all others for good. A later request gets a better guess.
var errTracks = errors.New("origin leaves out a track")

const maxTrackRetries = 2 // the track may really be gone

// forward takes the next bytes of the current body. The last chunk gives io.EOF.
func (o *output) forward(d *body, b []byte) error {
	b = o.passTags(d, b)
	if len(b) == 0 {
		return nil
	}
	err := d.add(b)
	return cmp.Or(o.flush(d), err)
}

// passTags writes the chunks at the start of b that need no copy, and returns the rest.
func (o *output) passTags(d *body, b []byte) []byte {
	if d.chunked != o.chunked || !o.timeline.Settled() { // a settled timeline drops no tag
		return b
	}
	tags, rest := d.nextTags(b)
	for ; tags != nil; tags, rest = d.nextTags(rest) {
		for len(tags) > 0 {
			m, size, _ := d.splitter.Split(tags) // nextTags has checked them
			o.admit(d, m, tags[:size])
			tags = tags[size:]
		}
	}
	if len(rest) < len(b) {
		o.write(b[:len(b)-len(rest)])
	}
	return rest
}

// flush writes the whole messages that a body holds.
func (o *output) flush(d *body) (err error) {
	if !o.replay.IsOver() {
		err = o.skipReplay(d)
	}
	if !o.replay.IsOver() {
		return err
	}

	held := d.held()
	read := 0
	kept := 0
	for d.splitter != nil {
		m, size, splitErr := o.split(d, held[read:])
		err = splitErr
		if size == 0 {
			break
		}
		if raw := held[read : read+size]; o.admit(d, m, raw) {
			kept += copy(held[kept:], raw) // moves nothing unless a message was dropped
		}
		read += size
	}
	isUnknownFormat := err != nil && !o.spliced
	if d.splitter == nil || isUnknownFormat { // the player may understand what we do not
		kept += copy(held[kept:], held[read:])
		d.splitter = nil
		read = len(held)
		err = nil
	}
	switch {
	case kept == 0:
	case o.chunked:
		d.writeChunk(kept, o.write)
	default:
		o.write(held[:kept])
	}
	d.discard(read)
	return err
}

// skipReplay takes the whole messages that a body holds, until its replay is over.
func (o *output) skipReplay(d *body) error {
	read := 0
	defer func() { d.discard(read) }()

	for !o.replay.IsOver() {
		m, size, err := o.split(d, d.held()[read:])
		if size == 0 {
			return err
		}

		read += size
		if m.Type != preamble {
			o.send(d, m)
		}
	}

	return nil
}

// send writes a message that is not passed on in place.
func (o *output) send(d *body, m splice.Message) {
	due := []splice.Message{m}
	if !o.replay.IsOver() {
		due = o.replay.Add(m, time.Now())
	}

	for _, m := range due {
		raw := m.Data
		if d.isFLV() {
			raw = flv.AppendTag(nil, m)
		}

		if o.admit(d, m, raw) {
			o.write(o.framed(raw))
		}
	}
}

func (o *output) split(d *body, b []byte) (splice.Message, int, error) {
	m, size, err := d.splitter.Split(b)
	if size == 0 || m.Type != preamble {
		return m, size, err
	}
	if o.tracks&^d.tracks() != 0 && o.retries < maxTrackRetries {
		o.retries++
		return m, 0, errTracks
	}
	o.tracks = d.tracks()
	o.retries = 0
	return m, size, nil
}

// admit reports whether the player gets a message, and retimes raw, which is its encoding.
func (o *output) admit(d *body, m splice.Message, raw []byte) bool {
	o.started = true
	if m.Type == preamble {
		return !o.spliced
	}
	if !o.flowing {
		role, _ := splice.Classify(m)
		o.flowing = role != splice.Header && m.Type != splice.Data
	}
	if !o.spliced {
		o.timeline.Note(m)
		return true
	}
	m, ok := o.timeline.Retime(m)
	if d.isFLV() {
		flv.SetTime(raw, m.Timestamp)
	}
	return ok
}

// preview takes the next bytes of the next body, until its lead is complete.
func (o *output) preview(d *body, lead *splice.Lead, b []byte) error {
	err := d.add(b)
	read := 0
	for !lead.Complete() && err == nil {
		m, size, splitErr := o.split(d, d.held()[read:])
		err = splitErr
		if size == 0 {
			break
		}
		read += size
		if m.Type != preamble {
			o.timeline.Preview(lead, m)
		}
	}
	d.discard(read)
	return err
}

// switchTo goes on with another body: first its lead, which may be empty, then what it holds.
func (o *output) switchTo(d *body, lead *splice.Lead) error {
	o.spliced = o.started
	o.flowing = false
	o.timeline.Switch()
	o.replay = o.timeline.ExpectReplay(lead, time.Now())
	for _, m := range lead.Take() {
		o.send(d, m)
	}
	return o.flush(d)
}

func (o *output) framed(b []byte) []byte {
	if !o.chunked || len(b) == 0 {
		return b
	}
	return fmt.Appendf(nil, "%x\r\n%s\r\n", len(b), b)
}

// trailer returns the bytes that end a complete body.
func (o *output) trailer() []byte {
	if !o.chunked {
		return nil
	}
	return []byte(http1.LastChunk)
}
