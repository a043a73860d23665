package edgelink

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
)

// A [proxy.Request] travels in two parts. They have no field that would spare a publisher a check, such as the ID of
// a stream key in place of its secret.

// subject is what a client asks for.
type subject struct {
	Stream   lb.Stream   `json:"stream"`
	Written  lb.Stream   `json:"written,omitzero"`
	Aliases  []lb.Stream `json:"aliases,omitempty"`
	Forms    []lb.Stream `json:"forms,omitempty"`
	Unlisted []string    `json:"unlisted,omitempty"`
	Unclear  string      `json:"unclear,omitempty"`

	Protocol  lb.Protocol `json:"protocol"`
	Kind      proxy.Kind  `json:"kind"`
	Publish   bool        `json:"publish,omitempty"`
	Linked    bool        `json:"linked,omitempty"` // from one of the edge's HLS playlists
	File      string      `json:"file,omitempty"`
	IsSegment bool        `json:"segment,omitempty"`
}

// visitor is the client, and what it shows.
type visitor struct {
	ID      uint64         `json:"id,omitempty"` // of its session
	Addr    netip.AddrPort `json:"addr"`
	Players int            `json:"players,omitempty"` // of its stream at the edge

	Host      string `json:"host,omitempty"`
	Query     string `json:"query,omitempty"`
	Page      string `json:"page,omitempty"`
	TcURL     string `json:"tc_url,omitempty"`
	Bearer    string `json:"bearer,omitempty"`
	UserAgent string `json:"user_agent,omitempty"`
	Viewer    string `json:"viewer,omitempty"`
	FromPeer  bool   `json:"from_peer,omitempty"`
	Returns   bool   `json:"returns,omitempty"`
	Repeats   bool   `json:"repeats,omitempty"`
	Continues bool   `json:"continues,omitempty"`

	Authorization string `json:"authorization,omitempty"`
	LacksApp      bool   `json:"lacks_app,omitempty"`
}

var errTooLong = proxy.Refusal{Status: http.StatusRequestURITooLong, Reason: "the address is too long"}

func subjectOf(r *proxy.Request) subject {
	s := subject{
		Stream: r.Stream, Written: r.Written, Aliases: r.Aliases, Forms: r.Forms, Unlisted: r.Unlisted,
		Protocol: r.Protocol, Kind: r.Kind, Publish: r.Publish, Linked: r.Permit.IsLink(), File: r.File, IsSegment: r.IsSegment,
	}
	if r.Unclear != nil {
		s.Unclear = r.Unclear.Error()
	}

	return s
}

func visitorOf(r *proxy.Request) visitor {
	return visitor{
		Addr: r.Client, Host: r.Host, Query: r.Query, Page: r.Page, TcURL: r.TcURL, Bearer: r.Bearer,
		UserAgent: r.UserAgent.String(), Viewer: r.Viewer, FromPeer: r.FromPeer, Returns: r.Returns, Repeats: r.Repeats, Continues: r.Continues,
		Authorization: r.Authorization, LacksApp: r.LacksApp,
	}
}

func (v *visitor) isTooLong() bool {
	return len(v.Host)+len(v.Query)+len(v.Page)+len(v.TcURL)+len(v.Bearer)+len(v.Viewer)+len(v.Authorization) > maxClientText
}

// requestOf checks and joins the parts that an edge has sent.
func requestOf(s *subject, v *visitor) (proxy.Request, error) {
	streams := slices.Concat([]lb.Stream{s.Stream, s.Written}, s.Aliases, s.Forms)
	if v.isTooLong() || areTooMany(streams) || len(s.Unlisted) > maxReadings || len(s.File) > maxClientText {
		return proxy.Request{}, errTooLong
	}

	r := proxy.Request{
		Spelling: proxy.Spelling{Written: s.Written, Aliases: s.Aliases, Forms: s.Forms, Unlisted: s.Unlisted},
		Stream:   s.Stream, Protocol: s.Protocol, Kind: proxy.Kind(printable(string(s.Kind), maxName)), Publish: s.Publish, File: s.File, IsSegment: s.IsSegment,
		Client: v.Addr, Host: v.Host, Query: v.Query, Page: v.Page, TcURL: v.TcURL, Bearer: v.Bearer,
		UserAgent: proxy.NewUserAgent(v.UserAgent), Viewer: printable(v.Viewer, maxText), FromPeer: v.FromPeer, Returns: v.Returns,
		Repeats: v.Repeats, Continues: v.Continues && !s.Publish, Authorization: v.Authorization, LacksApp: v.LacksApp,
	}
	if s.Linked && s.Kind.IsPolled() {
		r.Permit = permits.Link(s.Stream)
	}
	if s.Unclear != "" {
		r.Unclear = proxy.Refusal{Status: http.StatusForbidden, Reason: printable(s.Unclear, maxText)}
	}

	return r, nil
}

func areTooMany(streams []lb.Stream) bool {
	isTooLong := func(s lb.Stream) bool { return len(s.VHost)+len(s.App)+len(s.Name) > maxClientText }

	return len(streams) > maxReadings || slices.ContainsFunc(streams, isTooLong)
}

// refusedError is a refusal by upstream, which the edge's client gets unchanged.
type refusedError struct {
	refusal proxy.Refusal
	cause   string
}

func (e refusedError) Error() string { return "upstream: " + cmp.Or(e.cause, e.refusal.Reason) }

func (e refusedError) Unwrap() []error {
	if e.refusal.Retryable {
		return []error{e.refusal, proxy.ErrNoDecision}
	}

	return []error{e.refusal, proxy.ErrForbidden}
}

// err returns nil only for a verdict with a grant.
func (v *verdict) err() error {
	switch {
	case v.Refusal.Status != 0:
		return refusedError{v.Refusal, v.Cause}
	case v.Grant.By == "":
		return fmt.Errorf("%w: upstream's answer is empty", proxy.ErrNoDecision)
	default:
		return nil
	}
}
