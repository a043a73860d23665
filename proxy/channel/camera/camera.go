// Package camera plays an RTSP address over TCP (RFC 2326, section 10.12), and turns its RTP packets into
// the FLV messages that a channel reads. It takes one track of H.264 or H.265, and one of AAC or G.711.
package camera

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/url"
	"sync"
	"time"
)

const (
	// openTimeout bounds all steps from the dial to the answer to PLAY.
	openTimeout = 8 * time.Second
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
	dialer Dialer

	mu      sync.Mutex
	refused map[string]time.Time // by address; guarded by mu
}

// NewClient returns a client that makes all connections with a dialer, also after a redirect.
func NewClient(dialer Dialer) *Client {
	return &Client{dialer: dialer, refused: make(map[string]time.Time)}
}

// Open starts to play an rtsp or rtsps address, until ctx ends. A failure with a known remedy is an
// [Error]. Any other error may quote the address.
func (c *Client) Open(ctx context.Context, address *url.URL) (*Source, error) {
	if c.isPaused(address) {
		return nil, errLogin
	}

	source, err := open(ctx, c.dialer, address)
	err = explain(err)
	if errors.Is(err, errLogin) {
		c.pause(address)
	}

	return source, err
}

func (c *Client) isPaused(address *url.URL) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return time.Since(c.refused[address.String()]) < loginPause
}

func (c *Client) pause(address *url.URL) {
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.refused, func(_ string, at time.Time) bool { return time.Since(at) >= loginPause })
	c.refused[address.String()] = time.Now()
}
