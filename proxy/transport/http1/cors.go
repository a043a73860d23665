package http1

import (
	"context"
	"hash/maphash"
	"net/http"
	"strconv"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/panics"
	"srsx/proxy/session/identify"
)

// Methods lists the methods that players may use.
const Methods = "GET, HEAD, OPTIONS"

const (
	allowOrigin    = "Access-Control-Allow-Origin"
	allowHeaders   = "Access-Control-Allow-Headers"
	requestHeaders = "Access-Control-Request-Headers"

	policyTTL     = time.Minute
	policyRetry   = 10 * time.Second // after a question without an answer
	policyTimeout = 2 * time.Second
	maxPolicies   = 1 << 13
	maxPolicy     = 2 << 10 // bytes of its fields
	preflightRate = 200     // per second, to origins: their clients are not admitted
)

// CORS gives an origin's CORS headers to responses that the origin does not write: preflights,
// shared streams and cached files. It asks once a minute for each stream and site, where "site" is
// the request's Origin header. It is safe for concurrent use.
type CORS struct {
	client     *Client
	placements identify.Placements
	seed       maphash.Seed
	known      *lru.Cache[uint64, policy]
	asking     singleflight.Group
	preflights *rate.Limiter
}

type policy struct {
	header  Header // nil: the origin has none
	expires time.Time
}

// NewCORS returns a CORS that asks origins through client.
func NewCORS(client *Client, placements identify.Placements) *CORS {
	known, _ := lru.New[uint64, policy](maxPolicies) // fails only without a size
	return &CORS{client: client, placements: placements, seed: maphash.MakeSeed(), known: known, preflights: rate.NewLimiter(preflightRate, preflightRate)}
}

// IsCORS reports whether a field belongs to the CORS protocol (Fetch standard, section 3.3).
func IsCORS(f Field) bool { return strings.HasPrefix(f.Name, "Access-Control-") }

// Preflight answers OPTIONS as the stream's origin does. If that says nothing, or stream is zero,
// it allows every site.
func (c *CORS) Preflight(w *Writer, r *Request, stream lb.Stream) {
	requested := r.Header.Get(requestHeaders)
	if !stream.IsZero() {
		w.Header = append(w.Header, c.get(r, stream, func() (Header, bool) {
			if !c.preflights.Allow() {
				return nil, false
			}
			return c.askPreflight(r, stream)
		})...)
	}
	w.Status = http.StatusNoContent
	if len(w.Header) == 0 {
		w.Header = append(w.Header, Field{"Allow", Methods}, Field{"Access-Control-Allow-Methods", Methods}, Field{"Access-Control-Max-Age", "86400"})
	}
	if site := w.Header.Get(allowOrigin); requested != "" && (site == "" || site == "*") {
		w.Header.Set(allowHeaders, requested) // SRS's * does not cover Authorization
	}
}

// For returns the headers for an admitted viewer, or nil. A preflight has no effect at the origin, so
// it is tried first. A file server may answer only HEAD, which goes with query.
func (c *CORS) For(r *Request, stream lb.Stream, query string) Header {
	return c.get(r, stream, func() (Header, bool) {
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
	if site := response.Header.Get(allowOrigin); site != "" && site != "*" {
		c.get(r, stream, func() (Header, bool) { return policyOf(response), true })
	}
}

// Known returns the last headers without asking, or nil.
func (c *CORS) Known(r *Request, stream lb.Stream) Header {
	last, _ := c.known.Peek(c.keyOf(r, stream))
	return last.header
}

func (c *CORS) keyOf(r *Request, stream lb.Stream) uint64 {
	return maphash.Comparable(c.seed, [...]string{
		stream.VHost, stream.App, stream.Name, r.Method, r.Host, r.Header.Get("Origin"), r.Header.Get(requestHeaders),
	})
}

// get returns the stored headers, and renews them by ask. They stay if ask has no answer.
func (c *CORS) get(r *Request, stream lb.Stream, ask func() (header Header, answered bool)) Header {
	if r.Header["Origin"] == nil {
		return nil
	}
	key := c.keyOf(r, stream)
	last, _ := c.known.Peek(key)
	if time.Until(last.expires) > 0 {
		return last.header
	}
	header, _, _ := c.asking.Do(strconv.FormatUint(key, 36), func() (shared any, _ error) {
		defer panics.Recover(func(error) { shared = last.header }) // else each waiting request would panic too
		next := policy{last.header, time.Now().Add(policyRetry)}
		if last.header != nil {
			c.known.Add(key, next) // other viewers need not wait
		}
		if header, answered := ask(); answered {
			next = policy{header, time.Now().Add(policyTTL)}
		}
		c.known.Add(key, next)
		return next.header, nil
	})
	return header.(Header) //nolint:errcheck // it is nothing else
}

func (c *CORS) askPreflight(r *Request, stream lb.Stream) (header Header, answered bool) {
	out := c.client.Forward(r, "")
	out.Method = http.MethodOptions
	out.Header.Set("Access-Control-Request-Method", http.MethodGet)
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
	response, err := c.client.Do(ctx, nil, addr, out)
	if err != nil {
		return nil, false
	}
	defer response.Close()
	isPeersDefault := response.Header.Get("Allow") == Methods && response.Header.Get(allowOrigin) == "*"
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
	switch site := header.Get(allowOrigin); {
	case site == "", size > maxPolicy:
		return nil
	case site != "*":
		header.Add("Vary", "Origin")
	}
	return header
}
