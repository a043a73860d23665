// Package camera plays an RTSP address over TCP (RFC 2326, section 10.12), and turns its RTP packets into
// the FLV messages that a channel reads. It takes one track of H.264 or H.265, and one of AAC or G.711.
//
// What ffmpeg plays must play here, and few cameras keep to the specifications. So the package reads only what it
// needs, and checks nothing else: rtspwire the messages, description.go the SDP, units.go and audio.go the payloads.
// It starts no goroutine that reads, and no error quotes the camera.
package camera

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync"
	"time"

	"srsx/proxy/origin/kind"
)

const (
	dialTimeout = 8 * time.Second
	// answerTimeout bounds each request, and the wait for the first picture. A camera on a battery must first wake up.
	answerTimeout = 30 * time.Second
	maxRedirects  = 5
	// loginPause follows a refused login. Cameras lock an account after a few of those.
	loginPause = 5 * time.Minute
)

// Dialer connects to cameras, as a [net.Dialer] does.
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Client opens the cameras of a peer. It remembers refused logins, because a channel on demand starts
// again for each viewer. It is safe for concurrent use.
type Client struct {
	// Origins, if set before the first Open, decides between the tracks of a camera.
	Origins interface{ Fleet() kind.Fleet }

	dialer Dialer

	mu      sync.Mutex
	refused map[Address]time.Time // guarded by mu
}

// NewClient returns a client that makes all connections with a dialer, also after a redirect.
func NewClient(dialer Dialer) *Client {
	return &Client{dialer: dialer, refused: make(map[Address]time.Time)}
}

// Open plays an address until ctx ends, and returns with the first picture. A failure with a known remedy is an
// [Error]. The caller must close the source.
func (c *Client) Open(ctx context.Context, address Address) (*Source, error) {
	if c.isPaused(address) {
		return nil, errLogin
	}

	var origins kind.Dialect
	if c.Origins != nil {
		origins = c.Origins.Fleet().Possible // the stream has no origin yet, and may move to any
	}

	source, err := open(ctx, c.dialer, address, origins)
	err = explain(err)
	if errors.Is(err, errLogin) {
		c.pause(address)
	}

	return source, err
}

func (c *Client) isPaused(address Address) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return time.Since(c.refused[address]) < loginPause
}

func (c *Client) pause(address Address) {
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.refused, func(_ Address, at time.Time) bool { return time.Since(at) >= loginPause })
	c.refused[address] = time.Now()
}
