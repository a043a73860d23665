package streamkey

// An edge with a token has none of the cluster's keys. Where a client uses one as its stream's name, the edge
// asks for that stream, and goes on as if the client had written STREAM?key=KEY.

// Finder asks upstream about a secret.
type Finder interface {
	// FindKey returns the stream and the direction of a valid key, or the zero value. It has a timeout.
	FindKey(secret string) Key
}

// WithUpstream returns keys whose [Keys.ShowName] asks upstream.
func (k Keys) WithUpstream(upstream Finder) Keys {
	k.upstream = upstream

	return k
}

// AsksUpstream reports whether [Keys.ShowName] waits for upstream about a path.
func (k Keys) AsksUpstream(path string) bool { return k.upstream != nil && IsSecret(lastPartOf(path)) }

// ShowName returns upstream's key whose secret is the last part of one of the paths. That key has no ID.
func (k Keys) ShowName(paths ...string) Shown {
	for _, path := range paths {
		if k.AsksUpstream(path) {
			secret := lastPartOf(path)
			return Shown{k.upstream.FindKey(secret), secret}
		}
	}

	return Shown{}
}

// KeepIn adds a key of upstream to the query of its client, because upstream has yet to check it.
func (s Shown) KeepIn(query string) string {
	switch {
	case s.ID != "":
		return query
	case query == "":
		return "key=" + s.secret
	default:
		return "key=" + s.secret + "&" + query
	}
}
