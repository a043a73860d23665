package show

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"srsx/lb"
)

// SetBreak sets how long a show waits for its own encoder; default: not at all.
func (r *Register) SetBreak(longest time.Duration) {
	if r != nil {
		r.longestBreak.Store(int64(longest))
	}
}

// Break returns that time.
func (r *Register) Break() time.Duration {
	if r == nil {
		return 0
	}

	return time.Duration(r.longestBreak.Load())
}

// Begin starts a new show, unless the encoder returns from a break. encoder is a digest of its credentials. Call it
// before the origin gets any media. It waits for the log until ctx ends, and for a second at most. The show counts at
// this peer in any case. Begin returns the ID of the new show, if there is one.
//
// The first free show after a private one gets an identity too, so that its playlists leave out the private end.
func (r *Register) Begin(ctx context.Context, stream lb.Stream, encoder string) ID {
	if r == nil {
		return ""
	}

	last := r.read(keyOf(stream))
	isGuarded := r.guard.IsGuarded(stream)
	if !isGuarded && (last.start == "" || last.Phase == Free) {
		return ""
	}

	isInBreak := last.Phase == InBreak && max(time.Since(last.Since), 0) < r.Break()
	if isGuarded && isInBreak && last.Encoder == encoder {
		r.set(ctx, last.enter(OnAir, time.Now()))
		return ""
	}

	if last.start == "" && r.isFull() {
		r.log.WarnContext(ctx, "too many guarded streams: HLS cannot tell the shows of this one apart", "stream", stream)
		return ""
	}

	start := startRow(last.key, max(time.Now().UnixMilli(), last.Began.UnixMilli()+1)) // another peer's clock may be ahead
	next := parseRecord(last.key, start.value, "")
	next.Since = last.Since
	next.Encoder = encoder

	phase := Free
	if isGuarded {
		phase = OnAir
	}

	r.set(ctx, start)
	r.setLater(ctx, next.enter(phase, time.Now()))

	return next.ID
}

func startRow(key string, began int64) row { return row{key: key, value: strconv.FormatInt(began, 10)} }

// Claim makes an encoder the owner of a guarded stream's show. Call it only when the encoder is known
// to be admitted: a client with a wrong password must not keep the right one out. An empty encoder stands for the one that
// has begun the show. Claim also ends a break, since a stream can be unpublished for a moment while its encoder sends.
// It does not block.
func (r *Register) Claim(ctx context.Context, stream lb.Stream, encoder string) {
	if !r.IsGuarded(stream) {
		return
	}

	record := r.read(keyOf(stream))
	encoder = cmp.Or(encoder, record.Encoder)

	isNoted := record.IsOwned && record.Encoder == encoder && record.Phase != InBreak
	if isNoted || record.Phase == Closed || encoder == "" || r.isFull() {
		return
	}

	record.Encoder = encoder
	record.IsOwned = true
	r.setLater(ctx, record.enter(OnAir, time.Now()))
}

// End notes that a stream has lost its publisher. So a show without an identity is over too, and a long one is
// remembered for as long as a short one. Each peer may call it. It does not block.
func (r *Register) End(ctx context.Context, stream lb.Stream) {
	if !r.IsGuarded(stream) {
		return
	}

	record := r.read(keyOf(stream))
	if record.Phase == OnAir || record.Phase == Free {
		r.offerBreak(ctx, record)
	}

	stored := r.stored(record.key)
	isRecent := stored.Value != "" && time.Since(stored.Written()) < time.Hour
	if !isRecent && !r.isFull() {
		start := row{key: record.key, value: cmp.Or(record.start, unnamed)}
		r.hear(start)

		go r.write(context.WithoutCancel(ctx), start, stored.Revision) //nolint:errcheck // another peer has written it, or the next show has begun
	}
}

// Close ends the latest show of a stream, so that any encoder begins a new one. That show is over at once, although its
// encoder may take seconds to leave. Close returns the error of the log.
func (r *Register) Close(ctx context.Context, stream lb.Stream) error {
	isLockedOnAir := r.IsGuarded(stream) && !r.isFull() // its show has begun without a row
	if r.Latest(stream) == (Show{}) && !isLockedOnAir {
		return nil
	}

	// A peer that hears of the encoder's end first writes a break. That must not be the newer row.
	const clockError = 5 * time.Second

	record := r.read(keyOf(stream))
	record.Encoder = ""
	closed := record.enter(Closed, time.Now().Add(clockError))
	r.hear(closed)

	return r.replace(ctx, closed)
}

// KeepAlive writes the rows of a stream again before they expire, because a show may be on air for weeks. Call it
// for as long as that lasts. It does not block.
func (r *Register) KeepAlive(ctx context.Context, stream lb.Stream) {
	if !r.HasShows() {
		return
	}

	for item := range r.store.Tables().Scan(table, keyOf(stream)) {
		if time.Since(item.Written()) > memory/2 {
			go r.write(ctx, row{key: item.Key, value: item.Value}, item.Revision) //nolint:errcheck // the next call tries again
		}
	}
}
