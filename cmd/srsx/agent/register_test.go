package agent_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestAHugeBodyIsRefusedUnread(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	const size = 150 << 20 // bytes
	for name, length := range map[string]string{
		"announced": "Content-Length: " + strconv.Itoa(size), "chunked": "Transfer-Encoding: chunked",
	} {
		conn, err := net.Dial("tcp", p.System)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		err = conn.SetDeadline(time.Now().Add(agenttest.Timeout))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n%s\r\n\r\n", agenttest.RegisterPath, length)
		answered := make(chan string, 1)
		go func() {
			text, _ := io.ReadAll(conn) // a reset after the answer is all right
			answered <- string(text)
		}()
		block := bytes.Repeat([]byte(" "), 64<<10)
		chunk := append(append([]byte("10000\r\n"), block...), "\r\n"...)
		sent := 0
		for sent < size {
			if name == "chunked" {
				_, err = conn.Write(chunk)
			} else {
				_, err = conn.Write(block)
			}
			if err != nil {
				break
			}
			sent += len(block)
		}
		text := <-answered
		if !strings.HasPrefix(text, "HTTP/1.1 413") || strings.Count(text, `"code"`) != 1 || !strings.Contains(text, "64 KB") {
			t.Errorf("%s: answer %q; want one refusal", name, text)
		}
		if sent > size/4 { // the kernel's buffers take some
			t.Errorf("%s: %d MB were accepted", name, sent>>20)
		}
	}
}

// The first body is exactly what SRS 7 sends.
func TestHeartbeatsOfSRSAndOfScripts(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for name, body := range map[string]string{
		"vid-037m702": `{"device_id":"origin2","ip":"127.0.0.1","server":"vid-037m702","service":"w1n9v273","pid":"22366",` +
			`"rtmp":["21931"],"http":["21881"],"api":["21981"],"srt":["udp://0.0.0.0:21081"],"rtc":["udp://0.0.0.0:21801","tcp://0.0.0.0:21821"],` +
			`"summaries":{"ok":true,"self_version":"7.0.18","cpu_percent":0.02,"load_1m":0.5,"srs_send_bytes":1000,"conn_srs":3}}`,
		"script": `{"ip":"127.0.0.1","server":"script","service":"1","pid":4711,"rtmp":["127.0.0.1:21935"],"anything":{"else":[1]}}`,
	} {
		status, answer := p.Local().Call(t, "POST", agenttest.RegisterPath, body)
		var reply map[string]any
		if err := json.Unmarshal([]byte(answer), &reply); err != nil || status != http.StatusOK || reply["code"] != 0.0 || reply["pid"] == "" {
			t.Errorf("%s: %d %s; want code 0 and a pid", name, status, answer)
		}
		if p.State(t, name) != "up" {
			t.Errorf("%s is not up", name)
		}
	}
	want := `map[api:[127.0.0.1:21981] http:[127.0.0.1:21881] rtc:[udp://127.0.0.1:21801 tcp://127.0.0.1:21821] rtmp:[127.0.0.1:21931] srt:[udp://127.0.0.1:21081]]`
	if got := fmt.Sprint(p.Origins(t)["vid-037m702"].Endpoints); got != want {
		t.Errorf("endpoints = %s; want %s", got, want)
	}
}

// A second process with the same server id is refused while the first lives, or if they alternate.
func TestADuplicateServerIDIsRefused(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	first := p.StartOrigin(t, origintest.Config{Server: "same", Interval: time.Minute})
	beat := func(o *origintest.Origin, pid string) (int, string) {
		t.Helper()
		body := o.Heartbeat()
		body["pid"] = pid
		text, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		return p.Local().Call(t, "POST", agenttest.RegisterPath, string(text))
	}
	second := origintest.Start(t, origintest.Config{Server: "same"})
	if status, body := beat(second, "9"); status != http.StatusConflict || !strings.Contains(body, "duplicate server id") {
		t.Errorf("second run beside a live one = %d %s; want it refused", status, body)
	}
	first.Kill()
	if status, body := beat(second, "9"); status != http.StatusOK {
		t.Errorf("second run after the first died = %d %s; want it accepted", status, body)
	}
	// On the same port, a new process replaces the old one. If the old one returns, they alternate.
	if status, _ := beat(second, "10"); status != http.StatusOK {
		t.Errorf("third run on the same port = %d; want it accepted", status)
	}
	if status, body := beat(second, "9"); status != http.StatusConflict || !strings.Contains(body, "give each origin its own") {
		t.Errorf("the run before = %d %s; want it refused: two alternate", status, body)
	}
}

// SRS's timer loop waits for the answer.
func TestHungOriginDoesNotBlockItsReplacement(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	hanging, err := net.Listen("tcp", "127.0.0.1:0") // accepts, but never responds
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	old := fmt.Sprintf(`{"ip":"127.0.0.1","server":"v","service":"1","pid":"1","rtmp":[%q],"api":[%[1]q]}`, hanging.Addr())
	if status, body := p.Local().Call(t, "POST", agenttest.RegisterPath, old); status != http.StatusOK {
		t.Fatalf("register = %d %s", status, body)
	}

	status, body := p.Local().Call(t, "POST", agenttest.RegisterPath, agenttest.Heartbeat("v", "2", "127.0.0.1", "1"))
	if status != http.StatusOK {
		t.Errorf("new run = %d %s; want it accepted while the old one hangs", status, body)
	}
}

// heartbeatsOfMany returns the heartbeats of origins with a loopback address each. The peer asks an
// origin for its kind, so their port is one that the test holds, at another address.
func heartbeatsOfMany(t *testing.T) func(i int) string {
	t.Helper()
	held, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = held.Close() })
	_, port, _ := net.SplitHostPort(held.Addr().String())
	return func(i int) string {
		return agenttest.Heartbeat(fmt.Sprint("vid-", i), "1", fmt.Sprintf("127.2.%d.%d", i/250, 1+i%250), port)
	}
}

// registerMany registers n origins, from several addresses to stay below the rate limit.
func registerMany(t *testing.T, p *agenttest.Peer, n int, heartbeat func(i int) string) (accepted int) {
	t.Helper()
	const each = 500 // from one address, in one connection
	for from := 0; from < n; from += each {
		c := p.From(fmt.Sprintf("127.1.%d.1", from/each))
		transport := c.Client.Transport.(*http.Transport) //nolint:errcheck // set by From
		transport.DisableKeepAlives = false
		for i := from; i < min(from+each, n); i++ {
			status, body := c.Call(t, "POST", agenttest.RegisterPath, heartbeat(i))
			switch {
			case status == http.StatusOK:
				accepted++
			case status != http.StatusTooManyRequests || !strings.Contains(body, "cap reached"):
				t.Fatalf("origin %d = %d %s", i, status, body)
			}
		}
		transport.CloseIdleConnections()
	}
	return accepted
}

func TestOriginsAreCapped(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "limits: {origins: 20}\norigin-ttl: 1h\n"})
	heartbeat := heartbeatsOfMany(t)
	if accepted := registerMany(t, p, 30, heartbeat); accepted != 20 || len(p.Origins(t)) != 20 {
		t.Errorf("%d origins were accepted; want 20", accepted)
	}
	if status, _ := p.Local().Call(t, "POST", agenttest.RegisterPath, heartbeat(0)); status != http.StatusOK {
		t.Errorf("heartbeat of a known origin at the cap = %d; want 200", status)
	}
}

// startWithManyOrigins starts a peer, registers n origins and checks the memory that each takes.
func startWithManyOrigins(t *testing.T, n int) *agenttest.Peer {
	t.Helper()
	p := agenttest.Start(t, agenttest.Options{Config: "limits: {origins: 10000}\norigin-ttl: 1h\n"}) // no probes
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	if accepted := registerMany(t, p, n, heartbeatsOfMany(t)); accepted != n {
		t.Fatalf("%d of %d origins were accepted; want all", accepted, n)
	}
	const most = 8 << 10 // bytes per origin
	var each int64
	// The first requests to new origins hold buffers until they end.
	if !waittest.Poll(waittest.Timeout, func() bool {
		runtime.GC()
		runtime.ReadMemStats(&after)
		each = (int64(after.HeapAlloc) - int64(before.HeapAlloc)) / int64(n)
		return each <= most
	}) {
		t.Errorf("an origin takes %d bytes; want at most %d", each, most)
	}
	return p
}
