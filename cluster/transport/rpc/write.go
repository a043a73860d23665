package rpc

import (
	"runtime"
	"time"
)

// write sends queued frames until the link ends. Frames that arrive during one write are batched
// into the next.
func (l *link) write() error {
	ticker := time.NewTicker(keepaliveInterval)
	defer ticker.Stop()
	var out batch
	for idle := false; ; {
		select {
		case <-l.done:
			return nil
		case <-ticker.C:
			if l.unused() {
				return errUnused
			}
			if idle {
				l.sendKeepalive()
			}
			idle = true
		case <-l.wake:
		}
		// Let runnable goroutines join this write. It doubles the throughput at 64 callers.
		runtime.Gosched()
		for l.take(&out); len(out.bytes) > 0; l.take(&out) {
			idle = false
			if sent, err := l.send(out.bytes); err != nil {
				l.markUnsent(out.requests, sent)
				return err
			}
			l.load.drop(out.weight)
		}
	}
}

// batch is the content of one write.
type batch struct {
	bytes    []byte
	requests []batchedCall
	weight   int64 // cost that the replies release
}

// batchedCall is a request and the offset at which its frame ends.
type batchedCall struct {
	call *call
	end  int
}

// take moves frames from the queue into a batch, at least one if there are any.
func (l *link) take(b *batch) {
	if cap(b.bytes) > maxBuffer {
		b.bytes = nil
	}
	b.bytes = b.bytes[:0]
	b.requests = b.requests[:0]
	b.weight = 0
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := 0
	for _, o := range l.queue {
		if len(b.bytes) > 0 && len(b.bytes)+len(o.payload) > maxBatch {
			break
		}
		taken++
		if o.call != nil && o.call.abandoned {
			continue
		}
		// Copy now: a caller that gives up may reuse its payload once l.mu is released.
		b.bytes = appendFrame(b.bytes, o.id, o.typ, o.head, o.payload)
		if o.call != nil {
			o.call.sent = true
			b.requests = append(b.requests, batchedCall{o.call, len(b.bytes)})
		}
		b.weight += o.weight
	}
	clear(l.queue[:taken])
	l.queue = l.queue[taken:]
	if len(l.queue) == 0 {
		l.queue = nil
	}
}

// send returns how many bytes the connection accepted. Each chunk has its own write timeout.
func (l *link) send(b []byte) (int, error) {
	sent := 0
	for sent < len(b) {
		if err := l.conn.SetWriteDeadline(time.Now().Add(idleTimeout)); err != nil {
			return sent, err
		}
		n, err := l.conn.Write(b[sent:min(len(b), sent+maxBatch)])
		sent += n
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// markUnsent marks the requests that were not written completely. The peer cannot execute them.
func (l *link) markUnsent(requests []batchedCall, sent int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range requests {
		if r.end > sent {
			r.call.sent = false
		}
	}
}

// unused reports whether neither side has had a call open for unusedTimeout.
func (l *link) unused() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.calls) == 0 && len(l.serving) == 0 && time.Since(l.used) >= unusedTimeout
}

func (l *link) sendKeepalive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.push(outgoing{typ: typeKeepalive})
}
