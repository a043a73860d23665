package show

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/proxy/transport/uplink"
)

// Path is where a peer's HTTP port names a show to an edge without a token. The query has the stream, and the proof
// of a pull. The answer is the text of a [Show].
const Path = "/.srsx-show"

const (
	remoteTimeout = time.Second
	// remotePause is how long an upstream is not asked after a failure, so that new viewers do not wait for it.
	remotePause = 5 * time.Second
)

// Remote asks the upstreams of such an edge. It is safe for concurrent use.
type Remote struct {
	Endpoints func() []string   // for HTTP, of the upstreams that are peers and not down
	Transport http.RoundTripper // gets the requests of [uplink.NewRequest]

	questions singleflight.Group // by stream
	failedAt  sync.Map           // of time.Time, by endpoint
}

// Latest returns the latest show of a stream, or zero if no upstream tells. Callers share a question.
func (r *Remote) Latest(ctx context.Context, stream lb.Stream, proof string) Show {
	answer, _, _ := r.questions.Do(stream.String(), func() (any, error) {
		for _, endpoint := range r.Endpoints() {
			stored, _ := r.failedAt.Load(endpoint)
			if failed, _ := stored.(time.Time); time.Since(failed) < remotePause {
				continue
			}

			latest, err := r.ask(context.WithoutCancel(ctx), endpoint, "stream="+url.QueryEscape(stream.String())+"&"+proof)
			if err == nil {
				return latest, nil
			}

			r.failedAt.Store(endpoint, time.Now())
		}

		return Show{}, nil
	})

	latest, _ := answer.(Show)

	return latest
}

// ask returns zero for a refusal, whose body is no show.
func (r *Remote) ask(ctx context.Context, endpoint, query string) (Show, error) {
	const maxAnswer = 1 << 10 // bytes

	ctx, cancel := context.WithTimeout(ctx, remoteTimeout)
	defer cancel()

	request, err := uplink.NewRequest(ctx, http.MethodGet, endpoint, Path+"?"+query, http.NoBody)
	if err != nil {
		return Show{}, err
	}

	response, err := r.Transport.RoundTrip(request)
	if err != nil {
		return Show{}, err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))

	return Parse(string(text)), err
}
