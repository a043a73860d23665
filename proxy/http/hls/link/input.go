package link

import (
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// Limits of a playlist, in bytes.
const (
	MaxPlaylist = 8 << 20 // a day of two-second segments has up to 5 MB with hints
	MaxLine     = 64 << 10
)

// ErrTooLong means that a playlist or one of its lines exceeds its limit.
var ErrTooLong = fmt.Errorf("%w: playlist too long", http1.ErrBadResponse)

// Section is a range of lines in a playlist whose URIs lead to one origin.
type Section struct {
	Text   []byte
	Origin fingerprint.Full
	// Run counts how often the stream had started again; 0: never. Each run uses the same
	// names, so the URIs need it to keep caches from mixing them up.
	Run int
}

// Input has all that the links of a playlist depend on, beside its text and its viewer.
type Input struct {
	Path      string   // of the playlist
	Hosts     []string // absolute URIs with these hosts lead to the origin
	Stream    lb.Stream
	Key       Key
	IsGuarded bool    // the stream's viewers need permission
	IsStrict  bool    // see [Hint.Strict]
	Show      show.ID // of the segments

	// HidesQuery seals the origin's query into the hint, because a cache has fetched it for another viewer.
	HidesQuery bool
	Run        string // at an edge; see [Hint.Run]
	Query      string // at an edge: the one that upstream has answered
	Token      string // at an edge: the query of the only viewers that get this text, for each link
}

// Viewer is the one viewer for which a playlist is rewritten.
type Viewer interface {
	// ShowOfPlaylist returns the show of a playlist that this one links to.
	ShowOfPlaylist(file string) show.Show
	// AdmissionTo returns the show's ID if the viewer is admitted to it.
	AdmissionTo(of show.Show) show.ID
	// Credentials returns the part of a query that links to playlists must keep.
	Credentials(query string) string
	IsFromPeer() bool
}

// signer makes hints, as a [Key] does.
type signer interface {
	Sign(h Hint, file string, now time.Time) string
	Shorten(h Hint, file string, now time.Time) string
}

// NewRewriter returns a rewriter for all viewers.
func NewRewriter(in Input) *Rewriter {
	return &Rewriter{ViewerQuery: in.Token, in: in, signer: in.Key, upstream: variables{query: in.Query}}
}

// SetViewer sets the viewer, the query that has its variables, and the tag for its links, which may be empty.
func (r *Rewriter) SetViewer(viewer Viewer, query, tag string) {
	r.admitted = viewer
	r.viewer.query = query
	r.viewerTag = tag
}

// Begin starts a section.
func (r *Rewriter) Begin(section Section) {
	r.section = section
	r.long = IsLong(section.Text)
	r.lastQuery = ""
}
