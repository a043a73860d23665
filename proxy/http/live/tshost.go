package live

import (
	"context"
	"io"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/lru"
	"srsx/proxy/media/splice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/session/follow"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

// SRS's vhost for HTTP-TS is an edge of the default vhost. While it has any player, also one at a dead peer, it keeps
// its last group of pictures until the next show's first key frame replaces that (SrsEdgeIngester::stop).
// Nothing in those bytes tells their show. So a peer watches that vhost once for each show, before a viewer gets it.

const (
	maxFreshShows = 10_000 // a show that is forgotten is only watched again

	// burstTime is how long a cache may take to arrive. With intra refresh, it has several key frames.
	burstTime = 500 * time.Millisecond
	// maxKeylessSeconds of media end the wait for a key frame. SRS drops its cache after 115 frames of sound, which
	// are 15 s at 8 kHz.
	maxKeylessSeconds = 16
)

// TSHost keeps earlier shows out of what SRS's vhost for HTTP-TS sends. It is safe for concurrent use.
type TSHost struct {
	shows *show.Register
	fresh lru.Cache[showAtOrigin, struct{}] // that vhost has nothing older
}

type showAtOrigin struct {
	show   show.ID
	origin lb.OriginID
}

// NewTSHost takes the shows of the peer, which may be nil.
func NewTSHost(shows *show.Register) *TSHost {
	return &TSHost{shows: shows, fresh: lru.New[showAtOrigin, struct{}](maxFreshShows)}
}

// request is [http1.Client.Stream] for a body that has no earlier show. At that vhost, it can take the time between two key frames.
func (h *TSHost) request(
	ctx context.Context, client *http1.Client, session proxy.Session, stream lb.Stream, request *http1.OriginRequest,
) (*http1.Response, error) {
	if request.Host != kind.SRSHostForTS || request.Method == http.MethodHead {
		return client.Stream(ctx, session, request)
	}

	origin := session.Origin()
	wanted := showAtOrigin{h.shows.Latest(stream).ID, origin.ID}
	if wanted.show == "" {
		return client.Stream(ctx, session, request)
	}

	session = follow.At(session, origin)
	if _, isFresh := h.fresh.Get(wanted); isFresh {
		return client.Stream(ctx, session, request)
	}

	watched, err := client.Stream(ctx, session, new(*request)) // a request holds its response
	if err != nil || !isEndless(watched) {
		return watched, err
	}
	defer watched.Close() // last, because SRS stops its own pull with the last player

	err = awaitNewCache(watched)
	if err != nil {
		return nil, err
	}

	h.fresh.Add(wanted, struct{}{})

	return client.Stream(ctx, session, request)
}

// awaitNewCache reads a body until the origin has replaced the cache with which that began.
func awaitNewCache(body io.Reader) error {
	messages := splice.NewTSReader(body)

	var began, counted time.Time
	for keyFrames, seconds := 0, 0; seconds <= maxKeylessSeconds; {
		m, err := messages.Next()
		if err != nil {
			return http1.OriginFailure(io.ErrUnexpectedEOF)
		}

		if began.IsZero() {
			began = time.Now()
		}
		if time.Since(counted) >= time.Second { // a pause counts as one
			counted = time.Now()
			seconds++
		}

		if role, _ := splice.Classify(m); role != splice.KeyFrame {
			continue
		}

		keyFrames++
		if keyFrames > 1 && time.Since(began) > burstTime {
			break
		}
	}

	return nil
}
