package recovery

import (
	"errors"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy"
)

// Pull decides whether an edge opens another session for a stream. Within a session, a pull recovers as any player
// does. But a session also ends where a player would have to connect again: a healthy origin or a peer has closed it,
// or its protocol cannot follow a move. The pull does that for all its viewers. The zero value is a new pull.
type Pull struct {
	started   time.Time
	fetchedAt time.Time // when the last session began
	lostAt    time.Time // when upstream was lost; zero while media flows
	refusals  int       // in a row
	backoff   jobs.Backoff
}

// Fetched is the snapshot of a pull after one of its sessions.
type Fetched struct {
	Now      time.Time
	HadMedia bool // in any session

	// Of the last session.
	Err          error
	IsFinal      bool // the stream has ended, the pull is not wanted, or upstream has never accepted it
	BroughtMedia bool
	WentSilent   bool
	LostAt       time.Time // since when it has tried to get the stream back; may be zero
}

// Next returns what to do, which ends with [Fetch] or [Finish].
func (p *Pull) Next(f *Fetched) []Action {
	if p.started.IsZero() {
		p.started = f.Now
		return p.fetchAt(f, f.Now)
	}

	if f.BroughtMedia {
		p.lostAt = time.Time{}
	}

	p.refusals++
	if !errors.Is(f.Err, proxy.ErrRefused) {
		p.refusals = 0
	}

	if f.IsFinal || p.isRefused(f) {
		return []Action{{Kind: Finish, Err: f.Err}}
	}

	if f.WentSilent && p.lostAt.IsZero() { // the encoder may only pause
		return p.fetchAt(f, f.Now)
	}

	p.noteLoss(f)
	if f.Now.Sub(p.lostAt) > pullTimeout {
		return []Action{{Kind: Finish, Err: f.Err}}
	}

	delay := p.backoff.Next()
	if p.refusals > 1 {
		delay = maxPullBackoff
	}

	// The delay counts from the start of a session, so a long one is replaced at once.
	return p.fetchAt(f, f.Now.Add(max(delay-f.Now.Sub(p.fetchedAt), 0)))
}

// isRefused reports whether a refusal is final. An upstream that closes late may have died instead, so it gets a
// second try. A stream that had media gets the whole timeout, since an origin cluster refuses while the encoder reconnects.
func (p *Pull) isRefused(f *Fetched) bool {
	return p.refusals > 0 && !f.HadMedia && (p.refusals > 1 || f.Now.Sub(p.started) < hookTime)
}

// noteLoss starts the timeout, unless it runs. The time in which the session has looked for an origin counts,
// and a long wait for the first publisher does not.
func (p *Pull) noteLoss(f *Fetched) {
	waitedForPublisher := !f.HadMedia && f.Now.Sub(p.fetchedAt) > pullTimeout
	if !p.lostAt.IsZero() && !waitedForPublisher {
		return
	}

	p.backoff = jobs.Backoff{Min: minPullBackoff, Max: maxPullBackoff}
	p.lostAt = f.LostAt
	if p.lostAt.IsZero() || waitedForPublisher {
		p.lostAt = f.Now
	}
}

func (p *Pull) fetchAt(f *Fetched, at time.Time) []Action {
	p.fetchedAt = at

	fetch := Action{Kind: Fetch}
	if f.HadMedia && !p.lostAt.IsZero() {
		fetch.Time = p.lostAt.Add(pullTimeout)
	}

	return []Action{{Kind: Wait, Until: at}, fetch}
}
