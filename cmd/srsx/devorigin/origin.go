// Package devorigin is the built-in origin of "agent -dev" and "demo", with its test clip. It accepts RTMP,
// and serves RTMP, HTTP-FLV, HTTP-TS and HLS. TS and HLS need H.264 and AAC.
package devorigin

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/lb/jobs"
	"srsx/proxy/edge"
	"srsx/proxy/media/flv"
	"srsx/proxy/rtmp"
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

// Serve is [Origin.ServeEmpty] with the clip at live/demo.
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
	serving.Go(func() error { return o.ServeEmpty(ctx, rtmpListener, httpListener) })
	loopClip(ctx, demo, tags)

	return serving.Wait()
}

// ServeEmpty serves both listeners until ctx ends, and closes them. It has only the streams that clients publish.
func (o *Origin) ServeEmpty(ctx context.Context, rtmpListener, httpListener net.Listener) error {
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
	return serving.Wait()
}

// PublishClip sends the clip to an rtmp:// address as an encoder does, until ctx ends or the connection fails.
func PublishClip(ctx context.Context, address string) error {
	tags, err := readFLV(clip)
	if err != nil {
		return err
	}

	encoder, err := rtmp.Remote{Dial: new(net.Dialer).DialContext}.Publish(ctx, address)
	if err != nil {
		return err
	}
	defer encoder.Close() //nolint:errcheck // always nil

	for tag := range repeat(ctx, tags) {
		err = encoder.Write([]edge.Message{tag})
		if err != nil {
			return err
		}
	}

	return nil
}

func loopClip(ctx context.Context, p *edge.Publisher, tags []edge.Message) {
	for tag := range repeat(ctx, tags) {
		p.Write(tag)
	}
}

// repeat yields the tags in real time and with continuous timestamps, until ctx ends.
func repeat(ctx context.Context, tags []edge.Message) iter.Seq[edge.Message] {
	const pause = 50 // ms between rounds: one frame
	length := tags[len(tags)-1].Timestamp + pause

	return func(yield func(edge.Message) bool) {
		start := time.Now()
		for round := uint32(0); ; round++ {
			for _, tag := range tags {
				tag.Timestamp += round * length
				due := start.Add(time.Duration(tag.Timestamp) * time.Millisecond)
				if !jobs.Sleep(ctx, time.Until(due)) || !yield(tag) {
					return
				}
			}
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
