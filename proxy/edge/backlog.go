package edge

import (
	"time"

	"srsx/proxy/media/splice"
)

// backlog is the start of a feed that may reach back further than the timeline remembers. If SRS has not marked
// the key frames of a stream, its cache holds up to 2,500 frames instead of one GOP.
type backlog struct {
	began time.Time
	gop   []Message // since the last key frame
}

// skipBacklog drops frames up to the viewers' last key frame. If that does not come in time, they get the newest GOP.
// It needs the lock.
func (l *leg) skipBacklog(m Message) {
	kind, _ := splice.Classify(m)
	if kind == splice.Header {
		l.publish(m)
		return
	}

	b := l.backlog
	if kind == splice.KeyFrame {
		b.gop = nil
	}
	b.gop = append(b.gop, m)

	isReached := kind == splice.KeyFrame && l.timeline.CanStartAt(m)
	if !isReached && time.Since(b.began) < staleAfter {
		return
	}

	l.backlog = nil
	for _, held := range b.gop {
		l.publish(held)
	}
}
