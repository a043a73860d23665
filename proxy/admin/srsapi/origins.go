package srsapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/lru"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/uplink"
)

const (
	originTimeout     = 2 * time.Second
	maxOriginAnswer   = 32 << 20 // bytes of a body
	maxVersionsAnswer = 64 << 10 // bytes of a body that anonymous clients cause
	maxTimedOut       = 4096     // origins
	maxOriginHeader   = 16 << 10 // bytes; addCORS stores headers
	// timeoutBackoff is how long an origin is skipped after a timeout, so that only one request
	// waits.
	timeoutBackoff = 10 * time.Second
)

// originClient calls the APIs of the origins.
type originClient struct {
	config   Config
	http     http.Client                       // uses no proxy and follows no redirect
	timedOut lru.Cache[lb.OriginID, time.Time] // when an origin's API last did
}

func newOriginClient(config Config) *originClient {
	return &originClient{
		config: config, timedOut: lru.New[lb.OriginID, time.Time](maxTimedOut),
		http: http.Client{
			Transport:     uplink.NewTransport(config.Uplink.Dial, &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: maxOriginHeader}),
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// originAnswer is one origin's response.
type originAnswer struct {
	origin lb.OriginID
	body   object
	err    error
}

var (
	errOriginTimeout  = errors.New("did not answer in time")
	errOutOfReach     = errors.New("is out of reach")
	errAnswerTooLarge = errors.New("sent an answer that is too large")
)

// askAll sends a request to all origins concurrently. The answers are ordered by origin id.
func (c *originClient) askAll(r *http.Request, method, path string) []originAnswer {
	origins := c.config.Origins()
	answers := make([]originAnswer, len(origins))
	var wg sync.WaitGroup
	for i, o := range origins {
		answers[i] = originAnswer{origin: o.ID, err: c.whyNotAsk(o)}
		if answers[i].err == nil {
			wg.Go(func() { answers[i].body, answers[i].err = c.ask(r, o.Origin, method, path) })
		}
	}
	wg.Wait()
	return answers
}

func (c *originClient) whyNotAsk(o lb.OriginStatus) error {
	timedOut, _ := c.timedOut.Get(o.ID)
	switch {
	case o.State == lb.Down:
		return errors.New("is down")
	case len(o.Endpoints.API) == 0:
		return errors.New("has no HTTP API")
	case time.Since(timedOut) < timeoutBackoff:
		return errOriginTimeout
	default:
		return nil
	}
}

// ask returns an origin's response, which must be JSON with code 0.
func (c *originClient) ask(r *http.Request, origin lb.Origin, method, path string) (object, error) {
	response, err := c.fetch(r, origin, method, path)
	if err != nil {
		return nil, err
	}
	body, err := c.decode(response)
	if err != nil {
		return nil, err
	}
	if body["code"] != 0.0 || response.status != http.StatusOK {
		return nil, fmt.Errorf("answered %d with code %v", response.status, body["code"])
	}
	return body, nil
}

// originResponse is a complete response of an origin's API.
type originResponse struct {
	origin lb.OriginID
	status int
	header http.Header
	body   []byte
}

func (c *originClient) decode(response originResponse) (body object, err error) {
	if response.status == http.StatusUnauthorized {
		return nil, errors.New("answered 401: give its user and password, or its token, in -origin-api-auth")
	}
	err = lb.DecodeJSON(response.body, &body)
	if errors.Is(err, lb.ErrTooLarge) {
		return nil, errAnswerTooLarge
	}
	if err != nil || body == nil {
		return nil, fmt.Errorf("answered %d without JSON", response.status)
	}
	c.config.redact(body)
	return body, nil
}

// fetchAny returns the response of the first origin that can be reached.
func (c *originClient) fetchAny(r *http.Request, method, path string) (originResponse, error) {
	for _, o := range c.config.Origins() {
		if c.whyNotAsk(o) != nil {
			continue
		}
		if response, err := c.fetch(r, o.Origin, method, path); err == nil {
			return response, nil
		}
	}
	return originResponse{}, jsonapi.Refuse(http.StatusNotFound, "only an origin has this path, and no origin's API is in reach")
}

// fetch sends a request to an origin on behalf of the caller of r.
func (c *originClient) fetch(r *http.Request, origin lb.Origin, method, path string) (got originResponse, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), originTimeout)
	defer cancel()
	request, err := uplink.NewRequest(ctx, method, origin.Endpoints.API[0], path, http.NoBody)
	if err != nil {
		return got, errOutOfReach
	}
	request.Header = c.originHeader(r, origin, path)
	limit := maxOriginAnswer
	if path == versionsPath { // anonymous clients cause these requests
		limit = maxVersionsAnswer
	}
	response, err := c.http.Do(request)
	if err == nil {
		defer response.Body.Close()
		got = originResponse{origin: origin.ID, status: response.StatusCode, header: response.Header}
		got.body, err = io.ReadAll(io.LimitReader(response.Body, int64(limit)+1))
	}
	switch {
	case len(got.body) > limit:
		return originResponse{}, errAnswerTooLarge
	case err == nil:
		return got, nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		c.timedOut.Add(origin.ID, time.Now())
		return got, errOriginTimeout
	default:
		return got, errOutOfReach
	}
}

func (c *originClient) originHeader(r *http.Request, origin lb.Origin, path string) http.Header {
	header := http.Header{hop.Header: {hop.Append(r.Header.Get(hop.Header), "api")}}
	kind.Credentials(c.config.Credentials(origin, r)).Authorize(header)
	const maxValue = 1024 // bytes; an origin may repeat them, and addCORS stores its answer
	for _, name := range []string{"Origin", "Access-Control-Request-Method", "Access-Control-Request-Headers"} {
		if value := r.Header.Get(name); path == versionsPath && value != "" && len(value) <= maxValue {
			header.Set(name, value)
		}
	}
	return header
}

// failedOrigins lists the origins that failed.
func failedOrigins(answers []originAnswer) []object {
	list := []object{}
	for _, a := range answers {
		if a.err != nil {
			list = append(list, object{"origin": a.origin, "error": a.err.Error()})
		}
	}
	return list
}
