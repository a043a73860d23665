package proxy

import "context"

// PullParameter holds the proof that an edge has applied the access rules to its viewers.
const PullParameter = "srsxpull"

type pullSignerKey struct{}

// WithPullSigner returns a context for a session whose [PullQuery] calls sign.
func WithPullSigner(ctx context.Context, sign func(query string) string) context.Context {
	return context.WithValue(ctx, pullSignerKey{}, sign)
}

// PullQuery returns the query that a pull sends upstream. Call it for each request, because the
// proof that it may add expires.
func PullQuery(pull Session, query string) string {
	if sign, ok := pull.Context().Value(pullSignerKey{}).(func(string) string); ok {
		return sign(query)
	}
	return query
}
