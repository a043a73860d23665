package agent_test

import (
	"fmt"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

// An entry matches a static origin by id, and a registered one by server id or device id.
func TestClientHeaderIsSentWhereConfigured(t *testing.T) {
	t.Parallel()
	static := origintest.Start(t, origintest.Config{})
	plain := origintest.Start(t, origintest.Config{})
	p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf(`
origins:
  - {id: static, rtmp: ["%s"], labels: [static], client_header: true}
  - {id: plain, rtmp: ["%s"], labels: [plain]}
  - {id: vid-told, labels: [server], client_header: true}
  - {id: device-told, labels: [device], client_header: true}
  - {id: vid-else, labels: [else]}
rules:
  - {match: "*/live/static", pool: static}
  - {match: "*/live/plain", pool: plain}
  - {match: "*/live/server", pool: server}
  - {match: "*/live/device", pool: device}
  - {match: "*/live/else", pool: else}
`, static.RTMP(), plain.RTMP())})
	for name, test := range map[string]struct {
		origin *origintest.Origin
		sent   bool
	}{
		"static": {static, true},
		"plain":  {plain, false},
		"server": {p.StartOrigin(t, origintest.Config{Server: "vid-told"}), true},
		"device": {p.StartOrigin(t, origintest.Config{Server: "vid-any", DeviceID: "device-told"}), true},
		"else":   {p.StartOrigin(t, origintest.Config{Server: "vid-else", DeviceID: "device-any"}), false},
	} {
		client, err := p.Connect(t, "\xf3\x00\x04\xcb\x00\x71\x07") // F3 header for 203.0.113.7
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Publish(name); err != nil {
			t.Fatalf("publish %s: %v", name, err)
		}
		client.Close()
		seen := test.origin.Seen("publish")
		if len(seen) != 1 {
			t.Fatalf("%s: its origin saw %d publishes; want the one", name, len(seen))
		}
		if client := seen[0].Client; client.IsValid() != test.sent || (test.sent && client.Addr().String() != "203.0.113.7") {
			t.Errorf("%s: the origin got %v; want sent = %v, 203.0.113.7", name, client, test.sent)
		}
	}
}

func TestReloadTurnsTheClientHeaderOn(t *testing.T) {
	t.Parallel()
	origin := origintest.Start(t, origintest.Config{})
	p := agenttest.Start(t, agenttest.Options{Config: "origins:\n" + staticOrigin(origin, "a", "")})
	p.ReloadWith(t, "origins:\n"+staticOrigin(origin, "a", ", client_header: true"), "configuration reloaded")
	p.Publish(t, "cam")
	if seen := origin.Seen("publish"); len(seen) != 1 || !seen[0].Client.IsValid() {
		t.Errorf("the origin saw %+v; want the client's address", seen)
	}
}

// The origin is another peer, which trusts PROXY headers from this host.
func TestSendProxyPassesTheClientAddress(t *testing.T) {
	t.Parallel()
	behind := agenttest.Start(t, agenttest.Options{})
	behind.StartOrigin(t, origintest.Config{})
	for _, sent := range []bool{true, false} {
		name := fmt.Sprint("cam-", sent)
		front := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("origins: [{id: behind, rtmp: [%q], send_proxy: %t}]\n", behind.RTMP, sent)})
		client, err := front.Connect(t, agenttest.ProxyHeader("203.0.113.7"))
		if err != nil {
			t.Fatal(err)
		}
		err = client.Publish(name)
		if err != nil {
			t.Fatal(err)
		}
		var data struct {
			Sessions []struct{ Client, Stream string }
		}
		behind.Get(t, "/api/v1/sessions", &data)
		client.Close()
		for _, session := range data.Sessions {
			if strings.HasSuffix(session.Stream, name) && (session.Client == "203.0.113.7:40000") != sent {
				t.Errorf("send_proxy %t: the origin sees %s", sent, session.Client)
			}
		}
		if len(data.Sessions) == 0 {
			t.Error("the origin has no session")
		}
	}
}
