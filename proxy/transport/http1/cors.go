package http1

import (
	"context"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/permits"
	"srsx/proxy/transport/cors"
)

// Methods lists the methods that players may use.
const Methods = "GET, HEAD, OPTIONS"

const (
	policyTimeout = 2 * time.Second
	maxPolicy     = 2 << 10 // bytes of its fields
)

// CORS gives an origin's CORS headers to responses that the origin does not write: preflights,
// shared streams and cached files. It asks once a minute for each stream and site, where "site" is
// the request's Origin header. It is safe for concurrent use.
type CORS struct {
	client     *Client
	placements Placements
	policies   *cors.Cache[policyKey, Header] // nil: the origin has none
}

// Placements finds the origin to ask for a policy.
type Placements interface {
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
}

type policyKey struct {
	stream lb.Stream

	method, host, site, requestedHeaders string
}

func policyKeyOf(r *Request, stream lb.Stream) policyKey {
	return policyKey{stream, r.Method, r.Host, r.Header.Get("Origin"), r.Header.Get(cors.RequestHeaders)}
}

func hasSite(r *Request) bool { return r.Header["Origin"] != nil }

// NewCORS returns a CORS that asks origins through client.
func NewCORS(client *Client, placements Placements) *CORS {
	config := cors.Config{Size: 1 << 13, TTL: time.Minute, Retry: 10 * time.Second, Rate: 200, Burst: 200}
	return &CORS{client: client, placements: placements, policies: cors.NewCache[policyKey, Header](config)}
}

// IsCORS reports whether a field belongs to the CORS protocol (Fetch standard, section 3.3).
func IsCORS(f Field) bool { return cors.IsHeader(f.Name) }

// Preflight answers OPTIONS as the stream's origin does. If that says nothing, or stream is zero,
// it allows every site.
func (c *CORS) Preflight(w *Writer, r *Request, stream lb.Stream) {
	requested := r.Header.Get(cors.RequestHeaders)
	if !stream.IsZero() && hasSite(r) {
		ask := func() (Header, bool) { return c.askPreflight(r, stream) }
		w.Header = append(w.Header, c.policies.GetAnonymous(policyKeyOf(r, stream), ask)...)
	}
	w.Status = http.StatusNoContent
	if len(w.Header) == 0 {
		w.Header.Add("Allow", Methods)
		w.Header.Add(cors.AllowMethods, Methods)
		w.Header.Add(cors.MaxAge, cors.OneDay)
	}
	site := w.Header.Get(cors.AllowOrigin)
	allowsEverySite := site == "" || site == "*"
	if requested != "" && allowsEverySite {
		w.Header.Set(cors.AllowHeaders, requested) // SRS's * does not cover Authorization
	}
}

// For returns the headers for an admitted viewer, or nil. A preflight has no effect at the origin, so
// it is tried first. A file server may answer only HEAD, which goes with query.
func (c *CORS) For(r *Request, stream lb.Stream, query string) Header {
	if !hasSite(r) {
		return nil
	}
	return c.policies.Get(policyKeyOf(r, stream), func() (Header, bool) {
		if header, _ := c.askPreflight(r, stream); header != nil {
			return header, true
		}
		out := c.client.Forward(r, query)
		out.Method = http.MethodHead
		return c.ask(r.Context(), stream, out)
	})
}

// Learn stores the headers of a relayed response, for [CORS.Known].
func (c *CORS) Learn(r *Request, stream lb.Stream, response *Response) {
	if site := response.Header.Get(cors.AllowOrigin); hasSite(r) && site != "" && site != "*" {
		c.policies.Get(policyKeyOf(r, stream), func() (Header, bool) { return policyOf(response), true })
	}
}

// Known returns the last headers without asking, or nil.
func (c *CORS) Known(r *Request, stream lb.Stream) Header {
	return c.policies.Known(policyKeyOf(r, stream))
}

func (c *CORS) askPreflight(r *Request, stream lb.Stream) (header Header, answered bool) {
	out := c.client.Forward(r, "")
	out.Method = http.MethodOptions
	out.Header.Set(cors.RequestMethod, http.MethodGet)
	return c.ask(r.Context(), stream, out)
}

func (c *CORS) ask(ctx context.Context, stream lb.Stream, out *OriginRequest) (header Header, answered bool) {
	addr := c.addressFor(stream)
	if addr == "" {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), policyTimeout) // others wait for it
	defer cancel()
	out.Timeout = policyTimeout // SRS sends a body after HEAD
	out.Close = true
	response, err := c.client.Do(ctx, permits.Probe(), nil, addr, out)
	if err != nil {
		return nil, false
	}
	defer response.Close()
	isPeersDefault := response.Header.Get("Allow") == Methods && response.Header.Get(cors.AllowOrigin) == "*"
	if response.Status >= http.StatusBadRequest || isPeersDefault {
		return nil, false
	}
	return policyOf(response), true
}

// addressFor returns the stream's origin, or else any: a preflight must not place a stream.
func (c *CORS) addressFor(stream lb.Stream) string {
	if _, o, placed := c.placements.Lookup(stream); placed && len(o.Endpoints.HTTP) > 0 {
		return o.Endpoints.HTTP[0]
	}
	for _, o := range c.client.Origins.Origins() {
		if o.State != lb.Down && len(o.Endpoints.HTTP) > 0 {
			return o.Endpoints.HTTP[0]
		}
	}
	return ""
}

func policyOf(response *Response) (header Header) {
	size := 0
	for _, f := range response.AppendHeader(nil) {
		if IsCORS(f) {
			size += len(f.Name) + len(f.Value)
			header.Add(strings.Clone(f.Name), strings.Clone(f.Value)) // not the whole head
		}
	}
	switch site := header.Get(cors.AllowOrigin); {
	case site == "", size > maxPolicy:
		return nil
	case site != "*":
		header.Add("Vary", "Origin")
	}
	return header
}
