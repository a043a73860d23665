package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/freeze"
)

// leg is a fetch's connection to one origin, and a [follow.Conn]. A goroutine reads its feed.
type leg struct {
	*fetch
	feed     Feed
	cancel   context.CancelFunc
	upstream follow.Upstream
	want     sync.Once
	wanted   chan struct{} // closed when its messages have a use
	switched chan struct{} // closed when it has become the current leg

	// Guarded by hubStream.mu.
	lead     splice.Lead
	replay   splice.Replay
	activeAt time.Time
	conn     *net.TCPConn // from the first message on; may be nil
	silent   *time.Timer  // nil until it is the current leg
	hasMedia bool         // it has published a message
	closed   bool
}

// Prepare implements [follow.Conn].
func (l *leg) Prepare() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next = l
	l.want.Do(func() { close(l.wanted) })
}

// Switch implements [follow.Conn].
func (l *leg) Switch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && !l.ended {
		l.activate()
	}
}

// Close implements [follow.Conn].
func (l *leg) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close()
}

// activate makes l the current leg. Like the methods up to run, it needs the lock.
func (l *leg) activate() {
	l.current = l
	l.next = nil
	l.activeAt = time.Now()
	l.silent = time.AfterFunc(l.silenceLimit, l.reportSilence)
	if !l.confirmed {
		l.silent.Stop() // viewers wait for a publisher, and a reconnect would only repeat on_play
	}
	l.replay = l.timeline.ExpectReplay(&l.lead, l.activeAt)
	for _, m := range l.lead.Take() {
		l.play(m)
	}
	l.want.Do(func() { close(l.wanted) })
	close(l.switched)
}

func (l *leg) close() {
	l.closed = true
	l.cancel()
	if l.silent != nil {
		l.silent.Stop()
	}
	if l.next == l {
		l.next = nil
	}
	if l.current != l {
		return
	}
	l.current = nil
	if l.lostAt.IsZero() && !l.ended {
		l.lostAt = time.Now()
		l.stale.Reset(staleAfter)
	}
}

// play publishes a message of the current leg.
func (l *leg) play(m Message) {
	pid := splice.VideoPIDOf(m)
	l.videoPID = cmp.Or(l.videoPID, pid)
	if pid != 0 && pid != l.videoPID {
		l.end(errOtherTracks)
	}
	if !l.hasMedia {
		l.hasMedia = true
		l.stale.Stop()
		l.timeline.Switch()
		if time.Since(l.activeAt) >= staleAfter { // upstream had no cache, so it repeats nothing
			l.timeline.Forget()
		}
		l.progress.FirstMedia()
	}
	l.session.Count(int64(len(m.Data)), 0)
	l.measure(m)
	if l.replay.IsOver() {
		l.publish(m)
	} else {
		for _, due := range l.replay.Add(m, time.Now()) {
			l.publish(due)
		}
	}
	if l.timeline.CodecChanged() && l.hasPlayers {
		l.end(proxy.ErrCodecChanged)
	}
	if kind, _ := splice.Classify(m); kind != splice.Header {
		l.lostAt = time.Time{}
		l.upstream.Flowing()
	}
}

// run reads the feed until it ends.
func (l *leg) run(ctx context.Context) {
	defer l.release()
	select {
	case <-ctx.Done():
		return
	case <-l.wanted:
	}
	err := panics.Call(func() error { return l.read(ctx) })
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case errors.Is(err, panics.ErrPanic): // no other leg continues a timeline that may be half changed
		l.end(err)
	case ctx.Err() != nil:
	case l == l.current && l.lastMedia.IsZero(): // its viewers get the origin's answer
		l.end(err)
	default:
		l.upstream.Ended(err)
	}
	l.close()
}

func (l *leg) release() {
	l.cancel()
	_ = l.feed.Close() // only read from
}

func (l *leg) read(ctx context.Context) error {
	m, err := l.firstMessage()
	for ; err == nil; m, err = l.feed.Next() {
		freeze.Await()

		if mustWait := l.receive(m); mustWait {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-l.switched:
			}
		}
	}
	return err
}

// firstMessage reads the feed's first message, and accepts the viewers unless upstream refuses in
// time. A feed that fails without a reason gives errNoMedia.
func (l *leg) firstMessage() (Message, error) {
	var verdict sync.Once
	defer verdict.Do(func() {}) // Accepted must not run after the return, or after a panic
	defer time.AfterFunc(refusalWait, func() { verdict.Do(l.progress.Accepted) }).Stop()
	m, err := l.feed.Next()
	if err == nil || errors.Is(err, io.EOF) || hasMoved(err) || errors.Is(err, proxy.ErrShutdown) {
		verdict.Do(l.progress.Accepted)
		return m, err
	}
	if proxy.RefusalOf(err).Status == http.StatusBadGateway {
		err = fmt.Errorf("%w: %w", errNoMedia, err)
	}
	return m, err
}

// receive takes a message, and reports whether the leg must now wait for the switch.
func (l *leg) receive(m Message) (mustWait bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isMedia := m.Type != 0
	if !l.hasMedia { // a redirect may have replaced the connection
		l.conn = connOf(l.feed)
	}
	switch {
	case l == l.current:
		l.confirmed = true
		if isMedia {
			l.play(m)
		} else if time.Since(l.lastMedia) >= staleAfter {
			l.publisher.suspend()
		}
		l.silent.Reset(l.silenceLimit)
	case l == l.next && isMedia:
		l.timeline.Preview(&l.lead, m)
		mustWait = l.lead.Complete()
	}
	if mustWait {
		l.upstream.Ready(failover.MeetingWait)
	}
	if l.next != nil && l.next.lead.Complete() && l.timeline.Reached() {
		l.next.upstream.Ready(0)
	}
	return mustWait
}

func (l *leg) reportSilence() {
	if l.isDraining() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silenceLimit = min(2*l.silenceLimit, maxSilence)
	l.upstream.Stalled(ErrSilent)
	if !l.closed {
		l.silent.Reset(l.silenceLimit) // its replacement may be silent too
	}
}
