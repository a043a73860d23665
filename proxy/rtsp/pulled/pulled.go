// Package pulled serves players of RTSP from the stream that an edge pulls by RTMP.
package pulled

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/rtsp"
)

// remedy is for a codec that this peer cannot convert.
const remedy = "set the encoder to H.264 or H.265 with AAC, or play at a peer with -role proxy whose origins have rtsp: [PORT]"

var (
	errNoTrack = proxy.Refusal{Status: http.StatusUnsupportedMediaType, Reason: "this peer cannot send the stream's codecs by RTSP"}
	// errNotPulled is no 401: the player would ask for a password, which a pull does not carry.
	errNotPulled = proxy.Refusal{Status: http.StatusNotFound, Reason: "the stream is not published, or upstream refuses it by RTMP"}
)

// Source is the [rtsp.Source] of an edge. It is safe for concurrent use.
type Source struct {
	edge     *edge.Edge
	balancer lb.Balancer
	log      *slog.Logger
	warnings rate.Sometimes
}

// NewSource returns a source that shares the pulls of an edge for FLV and RTMP.
func NewSource(e *edge.Edge, balancer lb.Balancer, log *slog.Logger) *Source {
	return &Source{edge: e, balancer: balancer, log: log, warnings: rate.Sometimes{First: 10, Interval: time.Minute}}
}

// CanRelay implements [rtsp.Source].
func (s *Source) CanRelay() bool {
	return slices.ContainsFunc(s.balancer.Origins(), func(o lb.OriginStatus) bool { return len(o.Endpoints.RTSP) > 0 })
}

// Open implements [rtsp.Source].
func (s *Source) Open(ctx context.Context, session proxy.Session, r edge.Request) (rtsp.Feed, error) {
	viewer, err := s.watch(ctx, session.Permit(), r)
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: the stream has ended", lb.ErrNotFound)
	}
	if errors.Is(err, proxy.ErrRefused) && !s.CanRelay() {
		return nil, fmt.Errorf("%w (for MediaMTX's passwords and other codecs, give upstream rtsp: [PORT]): %w", errNotPulled, err)
	}
	if err != nil {
		return nil, err
	}

	leftOut := strings.Join(viewer.LeftOut(), ", ")
	mayLackPicture := !bytes.Contains(viewer.Description(), []byte("m=video")) // MediaMTX leaves out M-JPEG and VP8
	if (mayLackPicture || leftOut != "") && s.CanRelay() {
		viewer.Close()
		return nil, fmt.Errorf("%w from its pull, so it relays the player", errNoTrack)
	}
	if viewer.Description() == nil {
		viewer.Close()
		return nil, fmt.Errorf("%w (%s): %s", errNoTrack, leftOut, remedy)
	}

	stream := r.Stream.String()
	if leftOut != "" {
		s.warnings.Do(func() {
			s.log.WarnContext(ctx, "RTSP players miss a track", "stream", stream, "codec", leftOut, "do", remedy)
		})
	}

	return &feed{RTPViewer: viewer}, nil
}

func (s *Source) watch(ctx context.Context, permit *proxy.Permit, r edge.Request) (*edge.RTPViewer, error) {
	watcher, err := s.edge.Watch(ctx, permit, r)
	if err != nil {
		return nil, err
	}
	defer panics.Unwind(func(error) { watcher.Close() })

	viewer, err := watcher.RTP(ctx)
	if err != nil {
		watcher.Close()
	}

	return viewer, err
}
