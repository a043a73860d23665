package health_test

import (
	"context"
	"io"
	"log/slog"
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

// deafFleet ignores reports.
type deafFleet struct{}

type deafBalancer struct{ lb.Balancer }

func (deafFleet) Balancer() lb.Balancer { return deafBalancer{} }

func (deafBalancer) Suspect(lb.OriginID, error) {}

// After a pause of the origin or of this peer, the answer of the API may overtake that of the ping.
func TestPortThatAnswersJustAfterTheAPIIsNotSilent(t *testing.T) {
	for lag, want := range map[time.Duration]health.Trouble{50 * time.Millisecond: health.None, 900 * time.Millisecond: health.Silent} {
		synctest.Test(t, func(t *testing.T) {
			origin := lb.Origin{ID: "o", Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1935"}, API: []string{"127.0.0.1:1985"}}}
			dial := func(_ context.Context, _, addr string) (net.Conn, error) {
				client, server := net.Pipe()
				t.Cleanup(func() { _ = server.Close() })

				if addr == origin.Endpoints.API[0] {
					go serveAPI(server)
				} else {
					time.AfterFunc(health.DefaultTimeout/2+lag, func() { servePings(server) })
				}

				return client, nil
			}

			monitor := health.Monitor{
				Checker: health.Checker{Dial: dial}, Timeout: health.DefaultTimeout, Fleet: deafFleet{}, Log: slog.New(slog.DiscardHandler),
			}
			<-monitor.Ping(t.Context(), &origin)

			if got := monitor.Trouble(health.MainPort(&origin), lb.Stream{}); got != want {
				t.Errorf("%s after the API: trouble %d; want %d", lag, got, want)
			}
		})
	}
}

func serveAPI(conn net.Conn) {
	_, _ = conn.Read(make([]byte, 1<<10))
	_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n")
}
