package origintest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

var registering = setup{
	heartbeat: true,
	imitation: origintest.Config{DeviceID: "d1", FullAddr: true, Interval: 20 * time.Millisecond, Summary: origintest.Summaries(0.5)},
}

// hasPorts reports whether the heartbeat has endpoints and the incarnation.
func (o subject) hasPorts() bool { return o.since("5.0.215", "6.0.156") }

// srsHeartbeat returns the directives that match the imitation in registering.
func srsHeartbeat(o subject, url string) string {
	ports := ""
	if o.hasPorts() {
		ports = "ports on;"
	}
	return fmt.Sprintf(`
heartbeat { enabled on; interval 1; url %s; device_id d1; summaries on; %s }
rtc_server { enabled on; listen {rtc port}; candidate 127.0.0.1; }
srt_server { enabled on; listen {srt port}; }`, url, ports)
}

// beat is one heartbeat.
type beat struct {
	line        string // method and target
	contentType string
	remote      string
	body        document
}

// startRegistry receives heartbeats. It refuses each, which must not stop the next.
func startRegistry(t *testing.T) (url string, beats <-chan beat) {
	received := make(chan beat, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := beat{line: r.Method + " " + r.RequestURI, contentType: r.Header.Get("Content-Type"), remote: r.RemoteAddr}
		err := json.NewDecoder(r.Body).Decode(&b.body)
		if err != nil {
			return // the origin was killed
		}
		select {
		case received <- b:
		default:
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(server.Close)
	return server.URL + "/api/v1/srs/register?token=x", received
}

func (o subject) nextBeat(t *testing.T) beat {
	t.Helper()
	waittest.Eventually(t, "a heartbeat", func() bool { return len(o.beats) > 0 })
	return <-o.beats
}

func TestHeartbeatRequest(t *testing.T) {
	contract(t, registering, func(t *testing.T, o subject) {
		first := o.nextBeat(t)
		want := "POST /api/v1/srs/register"
		if o.since("7.0.168", "8.0.61") { // earlier versions drop the query
			want += "?token=x"
		}
		equal(t, "request", first.line, want)
		equal(t, "Content-Type", first.contentType, "application/json")
		if o.nextBeat(t).remote == first.remote {
			t.Error("two heartbeats share a connection")
		}
	})
}

func TestHeartbeatFields(t *testing.T) {
	contract(t, registering, func(t *testing.T, o subject) {
		body := o.nextBeat(t).body
		equal(t, "device_id", body.at("device_id"), "d1")
		requireType[string](t, body, "ip")
		if !o.hasPorts() {
			equal(t, "fields besides device_id, ip and summaries", len(body)-3, 0)
			return
		}
		versions := get(t, o.api+"/api/v1/versions").document(t)
		for _, field := range []string{"server", "service", "pid"} {
			requireType[string](t, body, field)
			equal(t, field, body.at(field), versions.at(field))
		}
		for field, addr := range map[string]string{"rtmp": o.rtmp, "http": o.http, "api": o.api} {
			equal(t, field, fmt.Sprintf("%q", body.at(field)), fmt.Sprintf("[%q]", addr))
		}
		srt := `^\["udp://0\.0\.0\.0:(\d+)"`
		rtc := srt
		if o.since("7.0.67") { // these versions copy the configured text
			srt = `^\["(\d+)"`
			rtc = `^\["udp://(\d+)"`
		}
		match(t, fmt.Sprintf("%q", body.at("srt")), srt)
		match(t, fmt.Sprintf("%q", body.at("rtc")), rtc)
	})
}

func TestRestartKeepsOnlyTheServerID(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		before := get(t, o.api+"/api/v1/versions").document(t)
		o.restart()
		after := get(t, o.api+"/api/v1/versions").document(t)
		for field, want := range map[string]bool{"server": true, "service": false, "pid": false} {
			equal(t, field+" is the same", after.at(field) == before.at(field), want)
		}
	})
}

func TestHeartbeatsGoOnAfterARestart(t *testing.T) {
	contract(t, registering, func(t *testing.T, o subject) {
		o.nextBeat(t)
		o.restart()
		var want any
		if o.hasPorts() {
			want = get(t, o.api+"/api/v1/versions").document(t).at("service")
		}
		waittest.Eventually(t, "a heartbeat of the new incarnation", func() bool { return o.nextBeat(t).body.at("service") == want })
	})
}

// The values depend on the machine's load, so only their places and types are in the contract.
func TestHeartbeatHasTheLoadOfProcessAndHost(t *testing.T) {
	contract(t, registering, func(t *testing.T, o subject) {
		body := o.nextBeat(t).body
		equal[any](t, "version", body.at("summaries.data.self.version"), o.version)
		for _, field := range []string{"self.cpu_percent", "system.cpu_percent", "system.cpus", "system.load_1m", "system.conn_srs", "system.srs_send_bytes"} {
			requireType[float64](t, body, "summaries.data."+field)
		}
	})
}
