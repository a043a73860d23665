package sessions

import (
	"errors"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// MaxSilence is how long a publisher may send nothing before another may take its stream.
const MaxSilence = 3 * time.Second

// maxSRTSilence is shorter, because the returning caller gives up its handshake after 3 s.
const maxSRTSilence = 2 * time.Second

// Silence returns for how long calls have seen no new bytes from a publisher.
func (e *Entry) Silence(now time.Time) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if in := e.in.Load(); in != e.heardBytes {
		e.heardBytes = in
		e.heardAt = now.Sub(e.Started)
	}
	return now.Sub(e.Started) - e.heardAt
}

// Credentials is a digest of what a publisher shows the origin, such as its token. Peers exchange it.
type Credentials string

// AnyCredentials match all others. They stand for a publisher that this peer has authenticated.
const AnyCredentials Credentials = ""

// Match reports whether a publisher with c may replace one with other.
func (c Credentials) Match(other Credentials) bool {
	return c == other || c == AnyCredentials || other == AnyCredentials
}

// EvictSilent cancels the publishers of a stream that match a newcomer's credentials and have stopped
// sending for [MaxSilence]. It returns their longest silence, which is 0 only if none has sent anything.
func (t *Table) EvictSilent(stream lb.Stream, newcomer Credentials) (longest time.Duration) {
	for _, e := range t.OfStream(stream) {
		if !e.Request.Publish || e.in.Load() == 0 || !newcomer.Match(e.Credentials) {
			continue
		}
		silence := e.Silence(time.Now())
		if silence >= e.maxSilence() {
			e.end(proxy.ErrReplaced)
		}
		longest = max(longest, silence, 1)
	}
	return longest
}

func (e *Entry) maxSilence() time.Duration {
	switch {
	case e.meter.HasHungUp():
		return MaxSilence / 5 // WebRTC counts its bytes twice a second
	case e.Request.Protocol == lb.SRT:
		return maxSRTSilence
	default:
		return MaxSilence
	}
}

// end cancels the session. A replaced publisher also leaves the table at once, because its protocol
// would first wait for the dead client.
func (e *Entry) end(reason error) {
	e.Cancel(reason)
	if session, ok := e.Owner.(proxy.Session); ok && errors.Is(reason, proxy.ErrReplaced) {
		go session.End(reason)
	}
}
