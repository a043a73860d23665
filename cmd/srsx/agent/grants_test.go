package agent_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"srsx/proxy/admin"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// follow reads a response until it ends, which closes the result.
func follow(t *testing.T, url, token string) <-chan struct{} {
	t.Helper()
	request := httptest.NewRequestWithContext(t.Context(), "GET", url, nil)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultTransport.RoundTrip(request) //nolint:bodyclose // the goroutine closes it
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s = %v, %v", url, response, err)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body)
	}()
	return ended
}

func TestRemovedTokenEndsItsPreviewsAndEventStreams(t *testing.T) {
	t.Parallel()
	const config = "access: {play: [{allow: none}]}\ntokens:\n- {name: a, role: write, token: stays}\n"
	p := agenttest.Start(t, agenttest.Options{Config: config + "- {name: a, role: write, token: leaves}"})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")

	watch := func(token string) (path string, preview, events <-chan struct{}) {
		_, text := p.Local().With("Authorization", "Bearer "+token).Call(t, "POST", "/api/v1/preview", `{"stream": "live/cam"}`)
		var answer struct{ Data admin.Preview }
		if err := json.Unmarshal([]byte(text), &answer); err != nil {
			t.Fatal(err)
		}

		path = "/live/cam.flv?" + answer.Data.Query
		return path, follow(t, "http://"+p.HTTP+path, ""), follow(t, "http://"+p.System+"/api/v1/events", token)
	}
	_, otherPreview, otherEvents := watch("stays")
	path, preview, events := watch("leaves")

	p.ReloadWith(t, config, "configuration reloaded")
	if got := p.HTTPStatus(t, path); got != http.StatusForbidden {
		t.Errorf("the preview gets %d; want 403", got)
	}
	waittest.Eventually(t, "the preview's end", isClosed(preview))
	waittest.Eventually(t, "the event stream's end", isClosed(events))
	if isClosed(otherPreview)() || isClosed(otherEvents)() {
		t.Error("the other token has lost its preview or its events")
	}
}

func TestEventStreamLastsWhileItsTokenMayRead(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "tokens: [{name: a, role: write, token: stays}, {name: b, role: read, token: leaves}]"})
	stays := follow(t, "http://"+p.System+"/api/v1/events", "stays")
	leaves := follow(t, "http://"+p.System+"/api/v1/events", "leaves")

	p.ReloadWith(t, "tokens: [{name: a, role: read, token: stays}, {name: b, role: keys, token: leaves}]", "configuration reloaded")
	waittest.Eventually(t, "the event stream's end", isClosed(leaves))
	if isClosed(stays)() {
		t.Error("a token that may still read has lost its events")
	}
}
