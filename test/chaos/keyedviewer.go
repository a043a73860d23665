//go:build linux

package chaos

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
)

// keyedViewer plays a channel at an edge, with a new key for each connection.
type keyedViewer struct {
	fleet      *Fleet
	home, edge *peertest.Peer // home creates the keys
	stream     string
	source     string // the input that the channel must show
	leave      func()

	frames  atomic.Int64 // of that input
	lastEnd atomic.Value // the error of the last connection, as a string
}

func (v *keyedViewer) run(ctx context.Context) {
	for ctx.Err() == nil {
		v.lastEnd.Store(v.play(ctx).Error())
		wait(ctx, time.Second)
	}
}

// play returns the error that ends one connection.
func (v *keyedViewer) play(ctx context.Context) error {
	secret, err := createKey(ctx, v.home, object{"stream": mediaApp + "/" + v.stream, "play": true})
	if err != nil {
		return fmt.Errorf("create a key: %w", err)
	}

	at := mediatest.Target{Addr: v.edge.RTMP, From: v.fleet.clientHost, App: mediaApp}
	c, err := connect(ctx, at, func(c *mediatest.Client) error { return c.Play(v.stream + "?key=" + secret) })
	if err != nil {
		return err
	}
	defer c.Close()

	for {
		tag, err := c.NextTag()
		if err != nil {
			return err
		}

		if source, _, _ := mediatest.PatternFrame(tag); source == v.source {
			v.frames.Add(1)
		}
	}
}

// awaitFrames waits until each viewer has got a new frame.
func awaitFrames(tb testing.TB, viewers []*keyedViewer) {
	tb.Helper()

	for _, v := range viewers {
		before := v.frames.Load()
		retry(tb, "the viewer at "+v.edge.Node+" sees "+v.source, func() error {
			if v.frames.Load() == before {
				return fmt.Errorf("no frame after the first %d; last error: %v", before, v.lastEnd.Load())
			}

			return nil
		})
	}
}
