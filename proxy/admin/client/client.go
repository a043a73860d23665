// Package client calls the system API of a peer. It imports none of the server, and stays compatible across
// releases. See docs/reference/api.md.
package client

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/lb"
)

// Client calls the system API of a running peer.
type Client struct {
	base  string
	token string
	http  http.Client
}

// New returns a client for the API at base, such as http://127.0.0.1:12025. token may be
// empty. trust configures https; nil means the system's roots.
func New(base, token string, trust *tls.Config) *Client {
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	// Commands make few calls, so keep no idle connections. Ignore HTTP_PROXY.
	// DisableKeepAlives would send "Connection: close". A peer that refuses a large body then resets
	// the connection at once, and its answer can be lost (RFC 9112, section 9.6).
	return &Client{base: strings.TrimRight(base, "/"), token: token, http: http.Client{
		Transport: &http.Transport{
			MaxIdleConnsPerHost: -1,
			IdleConnTimeout:     time.Second, // HTTP/2 ignores the line above
			TLSClientConfig:     trust,
		},
	}}
}

// ErrNoPeer is wrapped by the error of a request that got no response.
var ErrNoPeer = errors.New("no peer")

// CallError is an error response of the API.
type CallError struct {
	Status int
	Text   string
}

// Error returns the API's text.
func (e *CallError) Error() string { return e.Text }

const (
	maxError  = 1 << 20 // bytes: an error may list every origin
	maxAnswer = 1 << 30 // bytes: a million placements have some 200 MB
)

// The timeouts of [Client.Call].
const (
	CallTimeout     = 30 * time.Second
	SnapshotTimeout = 10 * time.Minute // with an io.Reader as the body; it allows for a slow link
)

// Call sends a request and returns the response body. An io.Reader body is sent as it is, and any
// other non-nil body as JSON. An error response becomes a *[CallError].
func (c *Client) Call(ctx context.Context, method, path string, body any) ([]byte, error) {
	timeout := CallTimeout
	if _, file := body.(io.Reader); file {
		timeout = SnapshotTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := c.send(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err != nil {
		return nil, fmt.Errorf("read answer of %s: %w", c.base, err)
	}
	return answer, nil
}

// Get decodes the "data" of the response into a value. Untyped numbers become json.Number.
func (c *Client) Get(ctx context.Context, path string, into any) error {
	_, err := c.exchange(ctx, http.MethodGet, path, nil, into)

	return err
}

// exchange sends a request. It decodes the "data" of the response into a value, unless that is nil.
func (c *Client) exchange(ctx context.Context, method, path string, body, into any) (warnings []string, err error) {
	answer, err := c.Call(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	response := struct {
		Data     any
		Warnings []string
	}{Data: into}

	decoder := json.NewDecoder(bytes.NewReader(answer))
	decoder.UseNumber()
	err = decoder.Decode(&response)
	if err != nil {
		return nil, fmt.Errorf("answer of %s: %w", c.base, err)
	}
	return response.Warnings, nil
}

func callError(response *http.Response) error {
	status := response.StatusCode
	answer, _ := io.ReadAll(io.LimitReader(response.Body, maxError)) // on failure, report the status
	var body struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(answer, &body) != nil || body.Error == "" {
		body.Error = fmt.Sprintf("peer answered %d %s", status, http.StatusText(status))
		if text := strings.TrimSpace(string(answer)); text != "" && len(text) < 100 && !strings.Contains(text, "\n") {
			body.Error += ": " + text // for example, that the port needs https
		}
	}
	return &CallError{Status: status, Text: body.Error}
}

func (c *Client) send(ctx context.Context, method, path string, body any) (*http.Response, error) {
	reader := io.Reader(http.NoBody)
	kind := ""
	if content, ok := body.(io.Reader); ok {
		reader = content
		kind = "application/octet-stream"
	} else if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		reader = bytes.NewReader(text)
		kind = "application/json"
	}
	request, err := http.NewRequestWithContext(ctx, method, c.base+path, reader)
	if err != nil {
		return nil, fmt.Errorf("address of the peer: %w", err)
	}
	if kind != "" {
		request.Header.Set("Content-Type", kind)
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	response, err := c.http.Do(request)
	if err != nil {
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err // drop the URL
		}
		return nil, fmt.Errorf("%w at %s: %w", ErrNoPeer, c.base, err)
	}
	if response.StatusCode >= http.StatusBadRequest {
		defer response.Body.Close()
		return nil, callError(response)
	}
	return response, nil
}

// Save copies the response to a GET of path to w, without a limit on size or time.
func (c *Client) Save(ctx context.Context, path string, w io.Writer) error {
	response, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if _, err := io.Copy(w, response.Body); err != nil {
		return fmt.Errorf("read answer of %s: %w", c.base, err)
	}
	return nil
}

// Events calls each with the JSON of every new event, until ctx ends or the peer stops. After a hot
// restart it reconnects and delivers the events that it missed.
func (c *Client) Events(ctx context.Context, each func(event []byte) error) error {
	f := follower{each: each}
	for {
		err := c.follow(ctx, &f)
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // the caller ended it
		case !f.live, !errors.Is(err, io.ErrUnexpectedEOF): // do not retry a stream that never started
			return err
		default:
		}
	}
}

// follow reads one event stream. It returns io.ErrUnexpectedEOF when the peer ends it.
func (c *Client) follow(ctx context.Context, f *follower) error {
	f.live = false
	f.recent = nil
	response, err := c.send(ctx, http.MethodGet, "/api/v1/events?recent", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return callError(response)
	}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		if err := f.read(lines.Bytes()); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("events of %s: %w", c.base, err)
	}
	return io.ErrUnexpectedEOF
}

// follower delivers each event once across reconnects.
type follower struct {
	each    func(event []byte) error
	started bool     // false until the first stream is live
	last    []byte   // the last event seen
	live    bool     // the current stream has passed its ": live" marker
	recent  [][]byte // events before the marker, oldest first
}

func (f *follower) read(line []byte) error {
	event, ok := bytes.CutPrefix(line, []byte("data: "))
	switch {
	case ok && f.live:
		return f.deliver(event)
	case ok:
		f.recent = append(f.recent, bytes.Clone(event))
	case string(line) == ": live":
		f.live = true
		return f.catchUp()
	default:
	}
	return nil
}

// catchUp delivers the events that were missed between two streams.
func (f *follower) catchUp() error {
	if !f.started { // the caller wants no events from before its call
		f.started = true
		if n := len(f.recent); n > 0 {
			f.last = f.recent[n-1]
		}
		return nil
	}
	known := slices.IndexFunc(f.recent, func(event []byte) bool { return bytes.Equal(event, f.last) })
	for _, event := range f.recent[known+1:] {
		if err := f.deliver(event); err != nil {
			return err
		}
	}
	return nil
}

func (f *follower) deliver(event []byte) error {
	f.last = bytes.Clone(event)
	return f.each(event)
}

// PlacementPath returns the path of a stream's placement.
func PlacementPath(s lb.Stream) string {
	return "/api/v1/placements/" + url.PathEscape(s.VHost) + "/" + url.PathEscape(s.App) + "/" + url.PathEscape(s.Name)
}

// OriginPath returns the path of an origin.
func OriginPath(id string) string { return "/api/v1/origins/" + url.PathEscape(id) }
