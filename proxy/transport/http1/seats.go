package http1

import (
	"context"
	"time"

	"srsx/lb"
)

const (
	// seatWait is how long a request waits for a seat, before it looks for an idle connection again.
	seatWait = 50 * time.Millisecond
	// seatsEach allows for SRS, which serves one request on a connection, and counts that until after it has accepted the next.
	seatsEach = 3
)

// Seats keeps origins within their stated limits; see [lb.Balancer].
type Seats interface {
	TakeSeat(ctx context.Context, o lb.Origin) error
	AddSeats(id lb.OriginID, n int)
}

// takeSeat returns nil if an origin has no room for another pooled connection. The first one needs no seat: the
// balancer keeps room for it, so that HLS goes on at a full origin.
func (c *Client) takeSeat(ctx context.Context, addr string, id lb.OriginID) (leave func()) {
	if c.Seats == nil || id == "" {
		return func() {}
	}

	if _, hasFirst := c.first.LoadOrStore(addr, nil); !hasFirst {
		return func() { c.first.Delete(addr) }
	}

	ctx, cancel := context.WithTimeout(ctx, seatWait)
	defer cancel()

	o, _ := c.Origins.Origin(id)
	o.ID = id // of an origin that has just been removed
	for taken := range seatsEach {
		if c.Seats.TakeSeat(ctx, o.Origin) != nil {
			c.Seats.AddSeats(id, -taken)
			<-ctx.Done()

			return nil
		}
	}

	return func() { c.Seats.AddSeats(id, -seatsEach) }
}
