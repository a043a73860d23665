package origintest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// firstBeat is how long after its start SRS sends the first heartbeat.
const firstBeat = 60 * time.Millisecond

// Heartbeat returns the body that SRS sends, with this origin's values: all of
// them strings or lists of strings.
func (o *Origin) Heartbeat() map[string]any {
	endpoint := func(addr string) []string {
		if o.config.FullAddr {
			return []string{addr}
		}
		_, port, err := net.SplitHostPort(addr)
		if err != nil {
			panic(fmt.Sprintf("listener address %q: %v", addr, err))
		}
		return []string{port}
	}
	body := map[string]any{
		"device_id": o.config.DeviceID,
		"ip":        o.config.IP,
		"server":    o.Server(),
		"service":   o.Service(),
		"pid":       o.PID(),
		"rtmp":      endpoint(o.RTMP()),
		"http":      endpoint(o.HTTP()),
		"api":       endpoint(o.API()),
		"srt":       []string{"udp://0.0.0.0:10080"},
		"rtc":       []string{"udp://0.0.0.0:8000", "tcp://0.0.0.0:8000"},
	}
	if o.config.Summary != nil {
		body["summaries"] = o.config.Summary
	}
	return body
}

// Summaries returns the load that SRS reports if it is alone on a host with 16 cores. busy is the
// share of its one thread, so 1.0 is saturation although the host is almost idle.
func Summaries(busy float64) map[string]any {
	const cores = 16
	return map[string]any{"data": map[string]any{
		"ok":     true,
		"self":   map[string]any{"version": Version, "cpu_percent": busy},
		"system": map[string]any{"cpu_percent": busy / cores, "cpus": cores, "load_1m": busy, "conn_srs": 0, "srs_send_bytes": 0},
	}}
}

// heartbeat registers until ctx ends. Like SRS, it waits for each response and continues whatever
// the status or body.
func (o *Origin) heartbeat(ctx context.Context) {
	wait := time.NewTimer(firstBeat)
	defer wait.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-wait.C:
		}
		o.gate.wait()
		err := o.beat(ctx)
		o.mu.Lock()
		o.beats++
		o.lastErr = err
		o.mu.Unlock()
		wait.Reset(o.config.Interval)
	}
}

// Beat sends one heartbeat now. It returns an error unless the status is 200.
func (o *Origin) Beat(ctx context.Context) error { return o.beat(ctx) }

func (o *Origin) beat(ctx context.Context) error {
	body, err := json.Marshal(o.Heartbeat())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	target, _, _ := strings.Cut(o.config.Register, "?") // SRS before 7.0.168 drops the query
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := o.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("register: %s: %s", response.Status, answer)
	}
	return nil
}

// Beats returns how many heartbeats were sent, and the last one's error.
func (o *Origin) Beats() (sent int, last error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.beats, o.lastErr
}
