package origintest_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %#v; want %#v", what, got, want)
	}
}

// dial connects to the app live. The connection closes when the test ends.
func (o subject) dial(t *testing.T) *mediatest.Client {
	t.Helper()
	c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: o.rtmp, App: "live"})
	must(t, err)
	return c
}

func (o subject) play(t *testing.T, name string) *mediatest.Client {
	t.Helper()
	c := o.dial(t)
	must(t, c.Play(name))
	must(t, c.SetDeadline(time.Now().Add(waittest.Timeout)))
	return c
}

// encoder publishes frames on demand. It has 25 frames in a GOP, and a frame lasts 40 ms.
type encoder struct {
	*mediatest.Client
	pattern *mediatest.Pattern
}

// publish starts a stream and sends its sequence headers.
func (o subject) publish(t *testing.T, name string) encoder {
	t.Helper()
	e := encoder{Client: o.dial(t), pattern: mediatest.NewPattern("frames")}
	must(t, e.Publish(name))
	for _, tag := range e.pattern.Head() {
		must(t, e.WriteTag(tag))
	}
	return e
}

// send writes frames and waits until the origin has read them.
func (e encoder) send(t *testing.T, frames int) {
	t.Helper()
	for range frames {
		must(t, e.WriteTag(e.pattern.Next()))
	}
	ping(t, e.Conn)
}

// ping waits for the answer to a PingRequest, which the origin reads after all earlier messages.
func ping(t *testing.T, c *mediatest.Conn) {
	t.Helper()
	must(t, c.SetDeadline(time.Now().Add(waittest.Timeout)))
	must(t, c.WriteControl(mediatest.TypeUserControl, 0, 6, 1, 2, 3, 4))
	for {
		m, err := c.ReadMessage()
		must(t, err)
		if m.Type == mediatest.TypeUserControl && string(m.Body) == "\x00\x07\x01\x02\x03\x04" {
			return
		}
	}
}

// nextFrame skips to the next frame of an encoder.
func nextFrame(t *testing.T, next func() (mediatest.Tag, error)) (number int, frame mediatest.Tag) {
	t.Helper()
	for {
		tag, err := next()
		must(t, err)
		_, n, ok := mediatest.PatternFrame(tag)
		if ok {
			return int(n), tag
		}
	}
}

var httpClient = &http.Client{
	Timeout:       waittest.Timeout,
	Transport:     &http.Transport{DisableKeepAlives: true},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// response has a body that closes when the test ends.
type response struct {
	status int
	header http.Header
	body   io.Reader
}

func request(t *testing.T, method, target string) (response, error) {
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+target, http.NoBody)
	if err != nil {
		return response{}, err
	}
	answer, err := httpClient.Do(r) //nolint:bodyclose // the end of the context closes it
	if err != nil {
		return response{}, err
	}
	return response{status: answer.StatusCode, header: answer.Header, body: answer.Body}, nil
}

func get(t *testing.T, target string) response {
	t.Helper()
	r, err := request(t, http.MethodGet, target)
	must(t, err)
	return r
}

func (r response) text(t *testing.T) string {
	t.Helper()
	content, err := io.ReadAll(r.body)
	must(t, err)
	return string(content)
}

// document is a JSON object.
type document map[string]any

func (r response) document(t *testing.T) document {
	t.Helper()
	var d document
	must(t, json.NewDecoder(r.body).Decode(&d))
	return d
}

// at returns the value at a path such as data.self.pid, or nil.
func (d document) at(path string) any {
	var value any = map[string]any(d)
	for key := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[key]
	}
	return value
}

// requireType checks that each path has a value of type T.
func requireType[T any](t *testing.T, d document, paths ...string) {
	t.Helper()
	for _, path := range paths {
		want, ok := d.at(path).(T)
		if !ok {
			t.Errorf("%s = %#v; want a %T", path, d.at(path), want)
		}
	}
}

// streams returns a page of the API's list.
func (o subject) streams(t *testing.T, query string) []document {
	t.Helper()
	var page struct{ Streams []document }
	must(t, json.NewDecoder(get(t, o.api+"/api/v1/streams/"+query).body).Decode(&page))
	return page.Streams
}

// awaitListed waits until the API lists exactly one stream, and returns it.
func (o subject) awaitListed(t *testing.T) document {
	t.Helper()
	var streams []document
	waittest.Eventually(t, "the API lists one stream", func() bool {
		streams = o.streams(t, "")
		return len(streams) == 1
	})
	return streams[0]
}
