package http1

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/permits"
)

// oneSeat is an origin with room for one connection beside the first.
type oneSeat struct{ taken atomic.Int64 }

func (*oneSeat) Origins() []lb.OriginStatus                 { return nil }
func (*oneSeat) Origin(lb.OriginID) (lb.OriginStatus, bool) { return lb.OriginStatus{}, true }
func (s *oneSeat) AddSeats(_ lb.OriginID, n int)            { s.taken.Add(int64(n)) }

func (s *oneSeat) TakeSeat(context.Context, lb.Origin) error {
	if s.taken.Add(1) > seatsEach {
		s.taken.Add(-1)
		return lb.ErrNoRoom
	}
	return nil
}

func TestCrowdSharesTheConnectionsThatAnOriginHasRoomFor(t *testing.T) {
	var callers sync.Map
	origin := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		callers.Store(r.RemoteAddr, nil)
		time.Sleep(5 * time.Millisecond)
	}))
	defer origin.Close()

	room := &oneSeat{}
	client := &Client{Origins: room, Seats: room, Timeout: time.Minute}

	var crowd sync.WaitGroup
	for range 10 {
		crowd.Go(func() {
			request := client.Pull(lb.Stream{VHost: lb.DefaultVHost}, &url.URL{Path: "/live/a.m3u8"}, "", "")
			request.Origin = "a"
			response, err := client.Do(t.Context(), permits.Probe(), nil, origin.Listener.Addr().String(), request)
			if err != nil {
				t.Error(err)
				return
			}
			response.Close()
		})
	}
	crowd.Wait()
	client.CloseIdle()

	connections := 0
	for range callers.Range {
		connections++
	}
	if connections > 2 || room.taken.Load() != 0 {
		t.Errorf("%d connections, %d seats still taken; want at most 2, and none", connections, room.taken.Load())
	}
}
