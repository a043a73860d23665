package uplink

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
)

// NewRequest returns a request for a [Transport]. target is a path with its query.
func NewRequest(ctx context.Context, method, endpoint, target string, body io.Reader) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+Authority(endpoint)+target, body)
	if err != nil {
		return nil, err
	}

	r.URL.Host = endpoint
	return r, nil
}

// Transport sends HTTP/1.1 requests whose URL.Host is an endpoint. It is safe for concurrent use.
type Transport struct {
	dial     DialFunc
	settings *http.Transport

	mu sync.Mutex
	// pools is guarded by mu. Each verified name has a pool of its own, because one address may
	// serve several names, and net/http pools by address.
	pools map[string]*http.Transport
}

// DialFunc is [Dialer.Dial].
type DialFunc func(ctx context.Context, endpoint string) (net.Conn, error)

// NewTransport returns a transport with the limits and timeouts of settings.
func NewTransport(dial DialFunc, settings *http.Transport) *Transport {
	return &Transport{dial: dial, settings: settings, pools: make(map[string]*http.Transport)}
}

// RoundTrip implements [http.RoundTripper].
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	endpoint := r.URL.Host
	if !HasTLS(endpoint) {
		return t.pool("").RoundTrip(r)
	}

	r = r.Clone(r.Context())
	r.Host = cmp.Or(r.Host, Authority(endpoint))
	r.URL.Host = Address(endpoint)

	return t.pool(withName("", serverName(endpoint))).RoundTrip(r)
}

// pool returns the transport for the endpoints that have suffix after their address.
func (t *Transport) pool(suffix string) *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()

	pool := t.pools[suffix]
	if pool == nil {
		pool = t.settings.Clone()
		pool.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) { return t.dial(ctx, addr+suffix) }
		t.pools[suffix] = pool
	}

	return pool
}

// CloseIdleConnections works as that of [http.Transport].
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, pool := range t.pools {
		pool.CloseIdleConnections()
	}
}
