// Package devorigin is the built-in origin of "agent -dev". It accepts RTMP, serves RTMP, HTTP-FLV,
// HTTP-TS and HLS, and loops a clip at live/demo. TS and HLS need H.264 and AAC.
package devorigin

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/lb/jobs"
	"srsx/proxy/edge"
	"srsx/proxy/media/flv"
)

//go:embed clip/demo.flv
var clip []byte

const clipName = "live/demo"

// Origin is the built-in origin.
type Origin struct {
	hub      *edge.Hub
	log      *slog.Logger
	timeouts timeouts

	mu  sync.Mutex
	hls map[string]*segmenter // by stream; guarded by mu
}

type timeouts struct {
	step  time.Duration // for the handshake, and for each command
	idle  time.Duration // for a publisher's next message
	write time.Duration // for one write
}

// New returns an origin.
func New(log *slog.Logger) *Origin {
	return &Origin{
		hub: edge.NewHub(0), log: log, hls: make(map[string]*segmenter),
		timeouts: timeouts{step: 10 * time.Second, idle: 60 * time.Second, write: 10 * time.Second},
	}
}

// Serve serves both listeners until ctx ends, and closes them.
func (o *Origin) Serve(ctx context.Context, rtmpListener, httpListener net.Listener) error {
	tags, err := readFLV(clip)
	if err != nil {
		return err
	}
	demo, err := o.hub.Publish(clipName) // before a client can take the name
	if err != nil {
		return fmt.Errorf("publish the clip: %w", err)
	}
	defer demo.Close()
	serving, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { _ = rtmpListener.Close() })()
	server := &http.Server{
		Handler: o, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	serving.Go(func() error { return o.serveRTMP(ctx, rtmpListener) })
	serving.Go(func() error {
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if serveErr := server.Serve(httpListener); !errors.Is(serveErr, http.ErrServerClosed) {
			return fmt.Errorf("dev origin: %w", serveErr)
		}
		return nil
	})
	serving.Go(func() error { loopClip(ctx, demo, tags); return nil })
	return serving.Wait()
}

// loopClip repeats the clip with continuous timestamps.
func loopClip(ctx context.Context, p *edge.Publisher, tags []edge.Message) {
	const pause = 50 // ms between rounds: one frame
	length := tags[len(tags)-1].Timestamp + pause
	start := time.Now()
	for round := uint32(0); ; round++ {
		for _, tag := range tags {
			tag.Timestamp += round * length
			due := start.Add(time.Duration(tag.Timestamp) * time.Millisecond)
			if !jobs.Sleep(ctx, time.Until(due)) {
				return
			}
			p.Write(tag)
		}
	}
}

var errClip = errors.New("clip is not FLV")

// readFLV returns the whole tags of an FLV file.
func readFLV(b []byte) ([]edge.Message, error) {
	var splitter flv.Splitter
	var tags []edge.Message
	for {
		m, size, err := splitter.Split(b)
		if err != nil {
			return nil, errClip
		}
		if size == 0 {
			break
		}
		if m.Type != flv.Preamble {
			tags = append(tags, m)
		}
		b = b[size:]
	}
	if len(tags) == 0 {
		return nil, errClip
	}
	return tags, nil
}
