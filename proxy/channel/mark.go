package channel

import "time"

// mark says where a channel has ended. Peers of different releases exchange it as JSON.
type mark struct {
	Input  int    `json:"input"`           // index of the input on air, or -1
	Frame  uint32 `json:"frame,omitempty"` // checksum of the first frame that was not sent; 0: none
	Time   uint32 `json:"time"`            // in ms, of that frame or else of the last one
	Format format `json:"format,omitzero"`
	InFile uint32 `json:"in_file,omitempty"` // the timestamp at which the file on air goes on

	Inputs []markedInput `json:"inputs,omitempty"`
}

// markedInput is what a peer has learned about an input.
type markedInput struct {
	ID       uint32        `json:"id"` // see input.id
	UsualGap time.Duration `json:"usual_gap,omitempty"`
	// The rests of tracks that have had frames. A new connection cannot tell that one has stopped.
	Video *markedTrack `json:"video,omitempty"`
	Audio *markedTrack `json:"audio,omitempty"`
}

type markedTrack struct {
	Rest      time.Duration `json:"rest"`
	UsualRest time.Duration `json:"usual_rest"`
}

// id recognizes an input in another order of inputs, as after a hot restart with a new configuration.
func (in *input) id() uint32 {
	return checksumOf([]byte(in.spec.String() + in.spec.Address.Reveal()))
}

func (in *input) mark() markedInput {
	f := in.feed
	if f == nil {
		return markedInput{ID: in.id()}
	}
	return markedInput{ID: in.id(), UsualGap: f.rhythm.usualGap, Video: f.video.mark(), Audio: f.audio.mark()}
}

func (t *track) mark() *markedTrack {
	if t.frames == 0 {
		return nil
	}
	return &markedTrack{Rest: t.rest, UsualRest: t.usualRest}
}

func (f *feed) inherit(now time.Time, m markedInput) {
	f.video.inherit(m.Video)
	f.audio.inherit(m.Audio)
	if m.UsualGap > 0 {
		f.rhythm.inherit(now, m.UsualGap)
		f.silentUntil = 0
	}
}

func (t *track) inherit(m *markedTrack) {
	if m == nil {
		return
	}

	t.usualRest = max(t.usualRest, m.UsualRest)
	if t.frames == 0 && m.Rest > trackTimeout+m.UsualRest {
		t.frames = paceFrames
		t.rest = m.Rest
	}
}

// timeOf returns the timestamp of the successor's first frame. Any but the marked one must also follow
// the pictures that were sent early, and are shown late.
func (m *mark) timeOf(first *item) uint32 {
	const reordering = 200 // ms; SRS closes longer gaps
	if checksumOf(first.Data) == m.Frame {
		return m.Time
	}
	return m.Time + reordering
}
