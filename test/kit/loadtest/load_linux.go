package loadtest

import (
	"sync"
	"time"
)

// Load is what each session sends.
type Load struct {
	Frame     int // bytes
	PerSecond int // frames; 0: as many key frames as the relay takes, several in a write

	Group int  // frames from one key frame to the next; 0: only key frames
	Sound bool // add 128 kbit/s of AAC

	// InBursts sends each frame on all sessions at once, as an origin does for the players of one stream.
	// Otherwise the sessions take turns evenly, as independent streams do.
	InBursts bool
}

// Stream returns a usual live stream: video of so many Mbit/s at 30 frames a second, a key frame every
// two seconds, and sound.
func Stream(megabits int) Load {
	const perSecond = 30
	return Load{Frame: megabits * 1e6 / 8 / perSecond, PerSecond: perSecond, Group: 2 * perSecond, Sound: true}
}

// send paces the load on sessions of one kind until done is closed. Each frame has its own write,
// during which send holds writing.
func (l Load) send(done <-chan struct{}, sessions []*session, writing *sync.Mutex) {
	kind := sessions[0].kind
	key := newPacket(kind, newFrame(l.Frame), 1)
	inter := newPacket(kind, newFrame(l.Frame).inter(), 1)
	sound := newPacket(kind, newSound(), 1)

	video := turns{sessions: sessions, perSecond: l.PerSecond, inBursts: l.InBursts, due: time.Now()}
	audio := turns{sessions: sessions, perSecond: soundRate, inBursts: l.InBursts, due: video.due}

	next := func() (*session, *packet) {
		if l.Sound && audio.due.Before(video.due) {
			return audio.await(), sound
		}

		s := video.await()
		if l.Group == 0 || s.sent%uint64(l.Group) == 0 {
			return s, key
		}
		return s, inter
	}

	for !isClosed(done) {
		s, p := next()

		writing.Lock()
		_ = write(s.out, p.mark(s, time.Now())) // a failed write counts as a lost frame
		writing.Unlock()
	}
}

// turns is the schedule of one track in all sessions.
type turns struct {
	sessions  []*session
	perSecond int // frames of each session
	inBursts  bool
	taken     int
	due       time.Time
}

// await sleeps until the next frame is due, and returns its session.
func (t *turns) await() *session {
	i := t.taken % len(t.sessions)
	if i == 0 || !t.inBursts {
		sleepUntil(t.due)
	}

	t.taken++
	t.due = t.due.Add(time.Second / time.Duration(t.perSecond*len(t.sessions)))

	return t.sessions[i]
}
