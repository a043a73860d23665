package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
)

const (
	listPath    = "/api/v1/streams/?start=0&count=1000000" // without a count, SRS lists ten
	listTimeout = 2 * time.Second
)

var (
	// ErrUnauthorized means that an origin's API wants other credentials.
	ErrUnauthorized = errors.New("its API wants a user and password")
	// ErrTooLarge means that an origin's list exceeds a limit, so none of it counts.
	ErrTooLarge = errors.New("its list of streams is too large")
	errNoList   = errors.New("it has no API that lists streams")
)

// HasNoList reports whether an error of [Finder.List] will last until a configuration changes.
func HasNoList(err error) bool {
	return errors.Is(err, errNoList) || errors.Is(err, ErrUnauthorized) || errors.Is(err, ErrTooLarge)
}

// Listing is an origin's answer about its streams.
type Listing struct {
	Server, Service string // as in its heartbeat; empty from an old SRS

	publishers []publisher
}

// publisher is one connection that publishes to an origin.
type publisher struct {
	stream lb.Stream
	client string // the origin's id of it; may be empty
}

// Streams returns the streams that have a publisher, through srsx or not.
func (l Listing) Streams() []lb.Stream { return streamsOf(l.publishers) }

func streamsOf(publishers []publisher) []lb.Stream {
	streams := make([]lb.Stream, len(publishers))
	for i, pub := range publishers {
		streams[i] = pub.stream
	}
	return streams
}

// List asks an origin for its streams now. One that [splitByToken] finds gets our name for it.
func (f *Finder) List(ctx context.Context, o lb.Origin) (Listing, error) {
	listing, err := f.list(ctx, o, false)
	ours, _ := f.publishedOn(o.ID)
	split := splitByToken(listing.Streams(), ours)
	for i, pub := range listing.publishers {
		listing.publishers[i].stream = cmp.Or(split[pub.stream], pub.stream)
	}
	return listing, err
}

func (f *Finder) list(ctx context.Context, o lb.Origin, keepAlive bool) (Listing, error) {
	isUpstreamPeer := o.Static && o.Incarnation.Service == "upstream"
	if len(o.Endpoints.API) == 0 || isUpstreamPeer {
		return Listing{}, errNoList
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+o.Endpoints.API[0]+listPath, http.NoBody)
	if err != nil {
		return Listing{}, fmt.Errorf("list streams: %w", err)
	}
	request.Close = !keepAlive
	if user, password, ok := strings.Cut(f.config.Credentials(o), ":"); ok {
		request.SetBasicAuth(user, password)
	}
	response, err := f.client.Do(request)
	if err != nil {
		return Listing{}, fmt.Errorf("list streams: %w", errors.Unwrap(err)) // without the URL
	}
	defer response.Body.Close()
	status := response.StatusCode
	switch {
	case status == http.StatusOK:
		return f.decode(ctx, response.Body)
	case status == http.StatusUnauthorized && !strings.Contains(response.Header.Get("WWW-Authenticate"), `"srsx"`):
		return Listing{}, ErrUnauthorized
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		return Listing{}, fmt.Errorf("list streams: status %d", status)
	default:
		return Listing{}, errNoList
	}
}
