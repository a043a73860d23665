package hop

import (
	"context"
	"strings"
)

// An edge with a token adds a pass to a client that it relays; see package access. The pass is at the end of the
// mark, or of an SRT stream ID. It goes only one hop.
const passPrefix = ",srsxpass="

// AddPass appends a pass, unless that is empty.
func AddPass(text, pass string) string {
	if pass == "" {
		return text
	}

	return text + passPrefix + pass
}

// CutPass undoes AddPass.
func CutPass(text string) (rest, pass string) {
	rest, pass, _ = strings.Cut(text, passPrefix)

	return rest, pass
}

type passKey struct{}

// WithPass returns a context for a session that needs a pass upstream.
func WithPass(ctx context.Context, pass string) context.Context {
	if pass == "" {
		return ctx
	}

	return context.WithValue(ctx, passKey{}, pass)
}

// PassOf returns the pass of a session's context, or "".
func PassOf(ctx context.Context) string {
	pass, _ := ctx.Value(passKey{}).(string)

	return pass
}
