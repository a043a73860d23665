//go:build linux

package chaos

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// hlsViewers fetch playlists and segments from all peers. In HLS no disconnect signals that a
// viewer has left.
type hlsViewers struct {
	clients  *clients
	segments atomic.Int64 // fetched so far
}

func (v *hlsViewers) run(ctx context.Context) {
	const refresh = time.Second
	var watching sync.WaitGroup
	defer watching.Wait()
	for i := range soakStreams {
		watching.Go(func() {
			for at := i; ctx.Err() == nil; at++ {
				peer := v.clients.fleet.peer(at % fleetSize)
				v.watch(ctx, fmt.Sprintf("http://%s/%s/cam%d.m3u8", peer.HTTP, mediaApp, i), refresh)
			}
		})
	}
}

// watch plays a stream until it ends, or ctx does.
func (v *hlsViewers) watch(ctx context.Context, master string, refresh time.Duration) {
	playlist, err := v.last(ctx, master)
	for err == nil {
		var segment string
		segment, err = v.last(ctx, playlist)
		if err != nil {
			break
		}
		_, err = v.get(ctx, segment)
		if err == nil {
			v.segments.Add(1)
		}
		wait(ctx, refresh)
	}
	wait(ctx, refresh)
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// last returns the last address in a playlist.
func (v *hlsViewers) last(ctx context.Context, playlist string) (address string, err error) {
	text, err := v.get(ctx, playlist)
	if err != nil {
		return "", err
	}
	lines := strings.Split(strings.TrimSpace(text), "\n")
	base, err := url.Parse(playlist)
	if err != nil {
		return "", err
	}
	next, err := base.Parse(lines[len(lines)-1])
	if err != nil {
		return "", err
	}
	return next.String(), nil
}

func (v *hlsViewers) get(ctx context.Context, address string) (body string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	response, err := v.clients.http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s", address, response.Status)
	}
	text, err := io.ReadAll(response.Body)
	return string(text), err
}
