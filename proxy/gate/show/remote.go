package show

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/uplink"
)

// Path is where a peer's HTTP port names a show to an edge without a token. The query has the stream, and the proof
// of a pull. The answer is the text of a [Show].
const Path = "/.srsx-show"

// DoubtField is in the header of that answer while the peer is in doubt about the stream; see [Watch].
const DoubtField = "X-Srsx-Doubt"

// Answer is what upstream knows of a stream.
type Answer struct {
	Show

	IsInDoubt bool
}

const (
	remoteTimeout = time.Second
	// remotePause is how long an upstream is not asked after a failure, so that new viewers do not wait for it.
	remotePause = 5 * time.Second
)

var errRemoteIsSilent = fmt.Errorf("%w: no upstream tells which show is on air", proxy.ErrNoDecision)

// Remote asks the upstreams of such an edge. It is safe for concurrent use.
type Remote struct {
	Endpoints func() []string   // for HTTP, of the upstreams that are peers and not down
	Transport http.RoundTripper // gets the requests of [uplink.NewRequest]

	questions singleflight.Group // by stream
	failedAt  sync.Map           // of time.Time, by endpoint
	canTell   atomic.Bool        // an upstream has ever answered with status 200
}

// Latest returns the latest show of a stream. It is zero if the upstreams cannot tell: they are no peers, or
// their HTTP port is closed to this edge. If one has told before, their silence is an error. Callers share a question.
func (r *Remote) Latest(ctx context.Context, stream lb.Stream, proof string) (Answer, error) {
	answer, err, _ := r.questions.Do(stream.String(), func() (any, error) {
		for _, endpoint := range r.endpointsToAsk() {
			latest, err := r.ask(context.WithoutCancel(ctx), endpoint, "stream="+url.QueryEscape(stream.String())+"&"+proof)
			if err == nil {
				return latest, nil
			}

			r.failedAt.Store(endpoint, time.Now())
		}

		if r.canTell.Load() {
			return Answer{}, errRemoteIsSilent
		}

		return Answer{}, nil
	})

	latest, _ := answer.(Answer)

	return latest, err
}

// endpointsToAsk leaves out those that have failed lately, unless this edge would then be in doubt.
func (r *Remote) endpointsToAsk() []string {
	rested := slices.DeleteFunc(r.Endpoints(), func(endpoint string) bool {
		stored, _ := r.failedAt.Load(endpoint)
		failed, _ := stored.(time.Time)

		return time.Since(failed) < remotePause
	})

	if len(rested) == 0 && r.canTell.Load() {
		return r.Endpoints()
	}

	return rested
}

// ask returns zero for a refusal that will last.
func (r *Remote) ask(ctx context.Context, endpoint, query string) (Answer, error) {
	const maxAnswer = 1 << 10 // bytes

	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()

	request, err := uplink.NewRequest(ctx, http.MethodGet, endpoint, Path+"?"+query, http.NoBody)
	if err != nil {
		return Answer{}, err
	}

	response, err := r.Transport.RoundTrip(request)
	if err != nil {
		return Answer{}, err
	}
	defer response.Body.Close()

	switch status := response.StatusCode; {
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return Answer{}, proxy.StatusError(status)
	case status != http.StatusOK:
		return Answer{}, nil
	}

	r.canTell.Store(true)

	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))

	return Answer{Show: Parse(string(text)), IsInDoubt: response.Header.Get(DoubtField) != ""}, err
}
