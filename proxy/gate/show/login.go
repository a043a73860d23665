package show

import (
	"context"

	"srsx/lb"
)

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

	return id != "" && r.get(want.key) == want.value
}

func loginRow(id ID, login string) row {
	return row{key: id.key() + "/login", value: string(id) + " " + digest(string(id)+login)}
}
