package agenttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// StartOrigin starts an origin and waits until it has registered.
func (p *Peer) StartOrigin(t *testing.T, c origintest.Config) *origintest.Origin {
	t.Helper()
	c.Register = cmp.Or(c.Register, "http://"+p.System+RegisterPath)
	if c.Interval == 0 {
		c.Interval = 100 * time.Millisecond
	}
	o := origintest.Start(t, c)
	waittest.Eventually(t, "the origin is up", func() bool { return p.State(t, o.Server()) == "up" })
	return o
}

// Connect sends prefix and then connects by RTMP to the app "live".
func (p *Peer) Connect(t *testing.T, prefix string) (*mediatest.Client, error) {
	t.Helper()
	return mediatest.Dial(t.Context(), mediatest.Target{
		Addr: p.RTMP, TCURL: "rtmp://media.example/live", Prefix: []byte(prefix),
	})
}

// Publisher sends media until it is stopped.
type Publisher struct {
	stop context.CancelFunc
	Done chan struct{}
}

// Stop stops the publisher and waits for it.
func (e *Publisher) Stop() {
	e.stop()
	<-e.Done
}

// TryPublish starts publishing live/name, or returns the refusal.
func (p *Peer) TryPublish(t *testing.T, name string) (*Publisher, error) {
	t.Helper()
	client, err := p.Connect(t, "")
	if err != nil {
		return nil, err
	}
	if err := client.Publish(name); err != nil {
		client.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	e := &Publisher{stop: stop, Done: make(chan struct{})}
	go func() {
		defer close(e.Done)
		_ = client.Send(ctx, mediatest.NewPattern(name))
	}()
	t.Cleanup(e.Stop)
	return e, nil
}

// Publish is a TryPublish that must succeed.
func (p *Peer) Publish(t *testing.T, name string) *Publisher {
	t.Helper()
	e, err := p.TryPublish(t, name)
	if err != nil {
		t.Fatalf("publish %s: %v", name, err)
	}
	return e
}

// Play starts playing live/name, which must succeed.
func (p *Peer) Play(t *testing.T, name string) *mediatest.Client {
	t.Helper()
	client, err := p.Connect(t, "")
	if err == nil {
		err = client.Play(name)
	}
	if err != nil {
		t.Fatalf("play %s: %v", name, err)
	}
	t.Cleanup(client.Close)
	return client
}

// RequireFrames reads a few frames of the named stream.
func RequireFrames(t *testing.T, client *mediatest.Client, name string) {
	t.Helper()
	if err := client.SetReadDeadline(time.Now().Add(Timeout)); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		got, _, err := client.NextFrame()
		if err != nil || got != name {
			t.Fatalf("frame of %q, %v; want one of %q", got, err, name)
		}
	}
}

// RefusalCode returns the RTMP status code of a refusal, or "" for another error.
func RefusalCode(err error) string {
	if status, ok := errors.AsType[*mediatest.StatusError](err); ok {
		return status.Code
	}
	return ""
}

// HTTPStatus returns the status of a GET on the media port.
func (p *Peer) HTTPStatus(t *testing.T, path string) int {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: Timeout}
	response, err := client.Get("http://" + p.HTTP + path) //nolint:noctx // the client has a timeout
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	return response.StatusCode
}

// ProxyHeader returns a PROXY protocol header for a client.
func ProxyHeader(client string) string {
	return fmt.Sprintf("PROXY TCP%d %s %[2]s 40000 1935\r\n", map[bool]int{false: 4, true: 6}[strings.Contains(client, ":")], client)
}

// PlayAs plays live/name as a client behind a load balancer, until the test ends.
func (p *Peer) PlayAs(t *testing.T, client, name string) error {
	t.Helper()
	c, err := p.Connect(t, ProxyHeader(client))
	if err != nil {
		return err
	}
	t.Cleanup(c.Close)
	return c.Play(name)
}
