package rewrite

import (
	"net/url"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/session/show"
)

// Input describes the section of a playlist that a [Rewriter] is for.
type Input struct {
	Section   continuity.Section
	Path      string   // of the playlist
	Hosts     []string // absolute URIs with these hosts lead to the origin
	Stream    lb.Stream
	Key       hint.Key
	IsGuarded bool    // the stream's viewers need permission
	Show      show.ID // of the segments
}

// Viewer knows the shows to which the viewer of a playlist is admitted.
type Viewer interface {
	// ShowOfPlaylist returns the show of a playlist that this one links to.
	ShowOfPlaylist(file string) show.Show
	// AdmissionTo returns the show's ID if the viewer is admitted to it.
	AdmissionTo(of show.Show) show.ID
	IsFromPeer() bool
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
	h := hint.Hint{Origin: in.Section.Origin, Stream: in.Stream, Strict: strict, Public: !in.IsGuarded, Show: in.Show}

	r := newRewriter(in)
	signSegment := key.Signer(h)
	r.sign = func(l originURI) string {
		if filename.KindOf(l.file) != filename.Playlist {
			return signSegment(l.file)
		}

		own := h
		own.Show = l.admission
		return key.Signer(own)(l.file)
	}
	r.shorten = func(l originURI) string { return key.Shorten(h, l.file, time.Now()) }
	r.rules = rules
	return r
}

// ForEdge returns a rewriter whose hints hide the origin's queries. query is the one that upstream has answered.
func ForEdge(in Input, run, query string) *Rewriter {
	key := in.Key
	origin := in.Section.Origin
	stream := in.Stream
	ofSegments := in.Show
	hintOf := func(l originURI) hint.Hint {
		h := hint.Hint{Origin: origin, Stream: stream, Query: l.query, Show: ofSegments}
		if filename.KindOf(l.file) == filename.Playlist {
			h.Show = l.admission
		}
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

// SetViewer sets the viewer, the query that has its variables, and the tag for its links, which may be empty.
func (r *Rewriter) SetViewer(viewer Viewer, query, tag string) {
	r.admitted = viewer
	r.viewer.query = query
	r.viewerTag = tag
}
