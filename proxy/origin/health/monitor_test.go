package health_test

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/health"
)

// servePings does a plain handshake and answers only the first ping.
func servePings(conn net.Conn) {
	const handshakeSize, pingSize = 1536, 18

	hello := make([]byte, 1+handshakeSize)
	_, _ = io.ReadFull(conn, hello)
	_, _ = conn.Write(slices.Concat(hello, hello[1:]))

	_, _ = io.CopyN(io.Discard, conn, handshakeSize+pingSize)
	_, _ = io.WriteString(conn, "\x00\x07srsx")
	_, _ = io.Copy(io.Discard, conn)
}

// A listed origin closes the monitor's connection when it restarts, but also when it drops idle clients.
func TestCloseDuringAPingIsARestartIfSessionsEndToo(t *testing.T) {
	for name, c := range map[string]struct {
		sessionEndsAfter time.Duration
		isRestart        bool
	}{
		"restart":             {health.CheckDelay / 2, true},
		"idle client dropped": {time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				accepted := make(chan net.Conn, 2)
				dial := func(context.Context, string, string) (net.Conn, error) {
					client, server := net.Pipe()
					t.Cleanup(func() { _ = server.Close() })
					accepted <- server
					go servePings(server)

					return client, nil
				}

				monitor := health.Monitor{Checker: health.Checker{Dial: dial}, Timeout: health.DefaultTimeout}
				origin := lb.Origin{ID: "listed", Static: true, Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1935"}}}

				for range 2 { // the first round connects, and the second waits for an answer
					monitor.Watch(t.Context(), map[health.Key]lb.Origin{health.MainPort(&origin): origin})
					time.Sleep(5 * health.CheckDelay)
				}

				_ = (<-accepted).Close()
				time.Sleep(c.sessionEndsAfter)

				time.AfterFunc(5*health.CheckDelay, func() { _, _ = io.WriteString(<-accepted, "a sign of life") })
				<-monitor.Ping(t.Context(), &origin)
				failing, failedAt := monitor.Status(&origin)
				if failing || failedAt.IsZero() == c.isRestart {
					t.Errorf("failing: %t, restarted: %t; want false, %t", failing, !failedAt.IsZero(), c.isRestart)
				}
			})
		})
	}
}
