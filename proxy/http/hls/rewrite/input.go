package rewrite

import (
	"net/url"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/hint"
)

// Input describes the section of a playlist that a [Rewriter] is for.
type Input struct {
	Section   continuity.Section
	Path      string   // of the playlist
	Hosts     []string // absolute URIs with these hosts lead to the origin
	Stream    lb.Stream
	Key       hint.Key
	IsGuarded bool // the stream's viewers need permission
}

// Credentials is the part of the access rules that concerns links.
type Credentials interface {
	// Credentials returns the part of a viewer's query that links to playlists must keep.
	Credentials(query string) string
}

func newRewriter(in Input) *Rewriter {
	return &Rewriter{
		base: &url.URL{Path: in.Path}, hosts: in.Hosts, run: in.Section.Run, long: IsLong(in.Section.Text), isGuarded: in.IsGuarded,
	}
}

// ForProxy returns a rewriter whose hints follow the origin's queries. For strict, see [hint.Hint]. rules may be nil.
func ForProxy(in Input, strict bool, rules Credentials) *Rewriter {
	key := in.Key
	h := hint.Hint{Origin: in.Section.Origin, Stream: in.Stream, Strict: strict, Public: !in.IsGuarded}

	r := newRewriter(in)
	r.sign = key.Signer(h)
	r.shorten = func(l originURI) string { return key.Shorten(h, l.file, time.Now()) }
	r.rules = rules
	return r
}

// ForEdge returns a rewriter whose hints hide the origin's queries. query is the one that upstream has answered.
func ForEdge(in Input, run, query string) *Rewriter {
	key := in.Key
	origin := in.Section.Origin
	stream := in.Stream
	hintOf := func(l originURI) hint.Hint {
		h := hint.Hint{Origin: origin, Stream: stream, Query: l.query}
		if !l.chosen {
			h.Run = run + l.mark
		}
		return h
	}

	r := newRewriter(in)
	r.seal = func(l originURI) string { return key.Seal(hintOf(l), l.file, time.Now()) }
	r.shorten = func(l originURI) string { return key.Shorten(hintOf(l), l.file, time.Now()) }
	r.upstream.query = query
	return r
}

// SetViewer sets the query that has the viewer's variables, and the tag for its links, which may be empty.
func (r *Rewriter) SetViewer(query, tag string) {
	r.viewer.query = query
	r.viewerTag = tag
}
