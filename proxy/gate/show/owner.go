package show

import (
	"cmp"
	"context"
	"time"

	"srsx/lb"
)

// Claim makes an encoder the owner of a guarded stream's show. Call it only when the encoder is known
// to be admitted: a client with a wrong password must not keep the right one out. An empty encoder stands for the one that
// has begun the show. Claim also ends a break, since a stream can be unpublished for a moment while its encoder sends.
// It does not block.
func (r *Register) Claim(ctx context.Context, stream lb.Stream, encoder string) {
	if !r.IsGuarded(stream) {
		return
	}

	s := r.stateOf(keyOf(stream))
	encoder = cmp.Or(encoder, s.encoder)
	isNoted := s.isOwned && s.encoder == encoder && s.phase != inBreak
	if isNoted || s.phase == closed || encoder == "" || r.store.Tables().Len() >= maxRows {
		return
	}

	s.isOwned = true
	r.setLater(ctx, s.next(onAir, encoder, time.Now()))
}

// HasOtherEncoder reports whether the latest show of a guarded stream is that of another encoder, and whether that has claimed it.
func (r *Register) HasOtherEncoder(stream lb.Stream, encoder string) (isOther, isOwner bool) {
	if !r.HasShows() || !r.IsGuarded(stream) {
		return false, false
	}

	s := r.stateOf(keyOf(stream))

	return s.encoder != "" && s.encoder != encoder, s.isOwned
}

// HasUnknownEncoder reports whether this peer knows the latest show of a guarded stream, but not whose it is.
// The log may have missed that, and the stored rows of release 0.6.0 lack it.
func (r *Register) HasUnknownEncoder(stream lb.Stream) bool {
	return r.Latest(stream).ID != "" && r.IsGuarded(stream) && r.stateOf(keyOf(stream)).phase == ""
}

// NoteLogin keeps a digest of the password that the encoder of the latest show has sent after its admission. It does not block.
func (r *Register) NoteLogin(ctx context.Context, stream lb.Stream, login string) {
	if id := r.Latest(stream).ID; id != "" {
		r.setLater(ctx, loginRow(id, login))
	}
}

// HasLogin reports whether NoteLogin has got this password for the latest show.
func (r *Register) HasLogin(stream lb.Stream, login string) bool {
	id := r.Latest(stream).ID
	want := loginRow(id, login)

	return id != "" && r.get(want.Key) == want.Value
}

func loginRow(id ID, login string) row {
	return row{Key: id.key() + "/login", Value: string(id) + " " + digest(string(id)+login)}
}
