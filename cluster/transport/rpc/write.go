package rpc

import (
	"runtime"
	"time"
)

// write sends queued frames until the connection ends. Frames that arrive during one write are batched
// into the next.
func (m *muxConn) write() error {
	ticker := time.NewTicker(keepaliveInterval)
	defer ticker.Stop()
	var out batch
	for idle := false; ; {
		select {
		case <-m.done:
			return nil
		case <-ticker.C:
			if m.unused() {
				return errUnused
			}
			if idle {
				m.sendKeepalive()
			}
			idle = true
		case <-m.wake:
		}
		// Let runnable goroutines join this write. It doubles the throughput at 64 callers.
		runtime.Gosched()
		for m.take(&out); len(out.bytes) > 0; m.take(&out) {
			idle = false
			if sent, err := m.send(out.bytes); err != nil {
				m.markUnsent(out.requests, sent)
				return err
			}
			m.load.drop(out.weight)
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
func (m *muxConn) take(b *batch) {
	if cap(b.bytes) > maxBuffer {
		b.bytes = nil
	}
	b.bytes = b.bytes[:0]
	b.requests = b.requests[:0]
	b.weight = 0
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := 0
	for _, o := range m.queue {
		if len(b.bytes) > 0 && len(b.bytes)+len(o.payload) > maxBatch {
			break
		}
		taken++
		if o.call != nil && o.call.abandoned {
			continue
		}
		// Copy now: a caller that gives up may reuse its payload once m.mu is released.
		b.bytes = appendFrame(b.bytes, o.id, o.typ, o.head, o.payload)
		if o.call != nil {
			o.call.sent = true
			b.requests = append(b.requests, batchedCall{o.call, len(b.bytes)})
		}
		b.weight += o.weight
	}
	clear(m.queue[:taken])
	m.queue = m.queue[taken:]
	if len(m.queue) == 0 {
		m.queue = nil
	}
}

// send returns how many bytes the connection accepted. Each chunk has its own write timeout.
func (m *muxConn) send(b []byte) (int, error) {
	sent := 0
	for sent < len(b) {
		if err := m.conn.SetWriteDeadline(time.Now().Add(idleTimeout)); err != nil {
			return sent, err
		}
		n, err := m.conn.Write(b[sent:min(len(b), sent+maxBatch)])
		sent += n
		if err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// markUnsent marks the requests that were not written completely. The peer cannot execute them.
func (m *muxConn) markUnsent(requests []batchedCall, sent int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range requests {
		if r.end > sent {
			r.call.sent = false
		}
	}
}

// unused reports whether neither side has had a call open for unusedTimeout.
func (m *muxConn) unused() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.calls) == 0 && len(m.serving) == 0 && time.Since(m.used) >= unusedTimeout
}

func (m *muxConn) sendKeepalive() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.push(outgoing{typ: typeKeepalive})
}
