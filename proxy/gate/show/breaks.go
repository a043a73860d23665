package show

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"srsx/lb"
)

// An encoder that stops may have a hiccup, or its show may be over. Only the operator can tell: by [Register.SetBreak],
// and by [Register.Close]. A further row has the state that this needs. Without that row, the next encoder begins a
// new show.

// phase is what has last happened to a show.
type phase string

const (
	onAir   phase = "on"
	inBreak phase = "break"  // its encoder has left
	closed  phase = "closed" // by the operator
	free    phase = "free"   // it began while its stream was open to all

	restored phase = "restored" // only its encoder is known; see unlogged.go
)

// stateSuffix follows the key of the show's own row.
const stateSuffix = "/state"

// noRow is the show in the state of a stream that was locked on air.
const noRow = "-"

// state is that row. Its value is "TIME SHOW PHASE ENCODER OWNED", so the newer is the greater.
type state struct {
	key     string
	since   int64  // Unix milliseconds
	show    string // the value of the show's own row
	phase   phase  // empty: unknown
	encoder string
	isOwned bool // by that encoder; see [Register.Claim]
}

// SetBreak sets how long a show waits for its own encoder; default: not at all.
func (r *Register) SetBreak(longest time.Duration) {
	if r != nil {
		r.longestBreak.Store(int64(longest))
	}
}

// stateOf returns the state of the latest show with a key. An earlier release may have begun one, and left the row.
func (r *Register) stateOf(key string) state {
	s := state{key: key + stateSuffix}
	if value := r.get(s.key); value != "" {
		_, _ = fmt.Sscan(value, &s.since, &s.show, &s.phase, &s.encoder, &s.isOwned) // the last two may be missing
	}

	if latest := cmp.Or(r.get(key), noRow); latest != s.show {
		return state{key: s.key, since: s.since, show: latest}
	}

	return s
}

func (s state) next(p phase, encoder string, at time.Time) row {
	since := max(at.UnixMilli(), s.since+1) // another peer's clock may be ahead

	value := fmt.Sprintf("%d %s %s %s", since, s.show, p, encoder)
	if s.isOwned && encoder != "" {
		value += " true"
	}

	return row{Key: s.key, Value: value}
}

func (s state) age() time.Duration { return time.Since(time.UnixMilli(s.since)) }

// awaits reports whether an encoder continues the show.
func (s state) awaits(encoder string, longestBreak time.Duration) bool {
	return s.phase == inBreak && s.encoder == encoder && longestBreak > 0 && s.age() < longestBreak
}

// BreakFor returns how long the show on air would wait for an encoder. It is for a peer that hears of no break from the log.
func (r *Register) BreakFor(stream lb.Stream, encoder string) time.Duration {
	if !r.HasShows() {
		return 0
	}

	s := r.stateOf(keyOf(stream))
	if s.phase != onAir || s.encoder != encoder {
		return 0
	}

	return time.Duration(r.longestBreak.Load())
}

// IsBreakOver reports whether a show has been without its encoder for longer than a break, and longer than atLeast.
func (r *Register) IsBreakOver(stream lb.Stream, atLeast time.Duration) bool {
	if !r.HasShows() {
		return false
	}

	s := r.stateOf(keyOf(stream))

	return s.phase == inBreak && s.age() > max(atLeast, time.Duration(r.longestBreak.Load()))
}

// noteBreak notes that a guarded stream has lost its publisher. Each peer calls it, and one of their writes succeeds.
func (r *Register) noteBreak(ctx context.Context, key string, at time.Time) {
	s := r.stateOf(key)
	if s.phase != onAir && s.phase != free {
		return
	}

	left := s.next(inBreak, s.encoder, at)
	last, _ := r.store.Tables().Get(table, s.key)
	r.hear(left)

	go r.write(ctx, left, last.Revision) //nolint:errcheck // another peer has written it
}

// Close ends the latest show of a stream, so that any encoder begins a new one. It returns the error of the log.
func (r *Register) Close(ctx context.Context, stream lb.Stream) error {
	isKnown := r.Latest(stream) != (Show{})
	isLockedOnAir := r.IsGuarded(stream) && r.store.Tables().Len() < maxRows // its show has begun without a row
	if !isKnown && !isLockedOnAir {
		return nil
	}

	// A peer that hears of the encoder's end first writes a break. That must not be the newer row.
	const clockError = 5 * time.Second

	ended := r.stateOf(keyOf(stream)).next(closed, "", time.Now().Add(clockError))

	r.hear(ended)
	r.tellOthers(ctx, ended)

	return r.replace(ctx, ended)
}

// IsClosed reports whether Close has ended the latest show of a stream. That show is over at once, although its encoder
// may take seconds to leave.
func (r *Register) IsClosed(stream lb.Stream) bool {
	if !r.HasShows() {
		return false
	}

	key := keyOf(stream)
	mayBeClosed := strings.Contains(r.get(key+stateSuffix), string(closed)) // each HLS request asks, and this is cheap

	return mayBeClosed && r.stateOf(key).phase == closed
}
