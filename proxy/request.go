package proxy

import (
	"net/netip"
	"sync"
	"time"

	"srsx/lb"
)

// Request asks to publish or play a stream. Each session keeps one, so its small fields stand together.
type Request struct {
	Spelling

	Stream   lb.Stream
	Kind     Kind
	Client   netip.AddrPort // the real client, behind PROXY protocol or a trusted header
	Protocol lb.Protocol    // the origin must serve it
	Publish  bool
	// Shared means that another session of this peer fetches the stream and holds its placement.
	// This session has no origin.
	Shared bool
	// Movable means that the protocol uses the session's [Follower]. Other sessions are canceled
	// when their stream leaves their origin.
	Movable bool
	// Primary keeps a player off the stream's further copies, as HLS needs.
	Primary bool
	// Indirect means that the player will connect through another peer; see [lb.Want].
	Indirect bool
	// LacksApp means that the client's path has one part, so the app of Stream is only the default.
	LacksApp bool
	// WhyRelayed says why this peer does not terminate a WebRTC encoder, which therefore is not Movable.
	WhyRelayed string
	// Origin, if not empty, is the copy that the client is connected to already.
	Origin lb.OriginID
	// MaxWait, if not 0, shortens the place timeout for clients that give up sooner.
	MaxWait time.Duration
	// Connected is when the client connected, for traces; zero: just now.
	Connected time.Time
	// Slot, if not nil, makes the limits count this session and the others with that slot as one.
	Slot *Slot

	// What the client says of itself, for the log and the hooks.
	UserAgent UserAgent
	Viewer    string // its id; default: the one in Query

	// Details for [Admission].
	Host  string // with its port only by HTTP
	Query string // raw, without the question mark; may hold secrets, so never log it
	Page  string // URL of the page that embeds the player
	// TcURL is the tcUrl that SRS would give its hooks: for RTMP the client's own, with port and
	// query. Empty: the hooks get one made of Host and the app. Never log it.
	TcURL string
	// Bearer is the token of the header "Authorization: Bearer". Never log it.
	Bearer string
	// Authorization is the whole header of that name, by HTTP or RTSP. Never log it.
	Authorization string
	// KeyID names the stream key whose secret the protocol has verified and removed from the request. For
	// [Admission] it is the key that has admitted the client.
	KeyID string
	// Login is what a publisher shows the origin besides Query, such as a password. Never log it.
	Login string
	// Permit is what the client holds for Stream already. nil: it is new, and the gate checks everything.
	Permit *Permit
	// File is the path of a picture, a recording or another file that no playlist has listed. The gate finds out whose it is.
	File string
	// IsSegment means that File is named as the segments of Stream are.
	IsSegment bool
	// Show is set for [Admission] and for the link to a rendition. The answer must not be used for another show.
	Show string
	// Repeats tells [Admission] that it has admitted this client before, and must not answer from memory.
	Repeats bool
	// NeverPublished tells [Admission.Left] that the origin refused this publisher, so no stream ends.
	NeverPublished bool
	// Continues tells [Admission.Admit] that the client was admitted in an earlier session, so only
	// its end is reported.
	Continues bool
	// FromPeer means that the client says it is another peer, which counts its viewers itself. It is no proof.
	FromPeer bool
	// Returns means that an HLS viewer says it has left an edge by its way back. It is no proof.
	Returns bool
	// Pass is the statement of an edge with a token about the client that it relays. Never log it.
	Pass string
	// AtEdge is set once the client is known to be at such an edge.
	AtEdge *AtEdge
}

// AtEdge describes the edge of a client.
type AtEdge struct {
	Name    string // of its token
	Token   string // see [Grant.Edge]; only with a pass
	Players int    // of the stream at the edge; only without a pass
}

// HasSessionHere is false for a viewer that an edge only asks about.
func (r Request) HasSessionHere() bool { return r.AtEdge == nil || r.Pass != "" }

// IsRelayed reports whether an edge gives a client a connection of its own to upstream.
func (r Request) IsRelayed() bool {
	return !r.Shared && !r.Kind.IsPolled() && !r.Kind.IsOwn()
}

// IsResumed reports whether another peer or process has admitted a client.
func (r Request) IsResumed() bool { return r.Permit != nil && r.Kind != KindChannel }

// NeedsSeat reports whether the session is a player that keeps a connection to its origin, as one of HLS does not.
func (r Request) NeedsSeat() bool { return !r.Publish && !r.Shared && !r.Kind.IsPolled() }

// Direction returns "publish" or "play", as metrics and traces name it.
func (r Request) Direction() string {
	if r.Publish {
		return "publish"
	}
	return "play"
}

// Slot is one place within the limits on sessions, which several sessions of one address share. A nil
// Slot is shared with none. It is safe for concurrent use.
type Slot struct {
	mu    sync.Mutex
	users int // guarded by mu
}

// Enter adds a session. The first one calls acquire, and is not added if that fails.
func (s *Slot) Enter(acquire func() error) error {
	if s == nil {
		return acquire()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users == 0 {
		err := acquire()
		if err != nil {
			return err
		}
	}
	s.users++
	return nil
}

// Leave removes a session, and reports whether it was the last, which must release the place.
func (s *Slot) Leave() (wasLast bool) {
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
	return s.users == 0
}
