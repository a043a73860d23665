package meter

import (
	"time"

	"srsx/proxy/inet/tcpinfo"
)

// Link is what a protocol knows about one connection at one moment. The zero value knows nothing. The
// counters are totals that may wrap around. They may start again from 0 when the connection is replaced.
type Link struct {
	RoundTrip time.Duration // 0: unknown
	// BusyRoundTrip is a receiver's estimate, which includes the queues of a full link. It is too high while
	// the sender rests between frames.
	BusyRoundTrip time.Duration

	// Packets counts the packets of media, and Lost those that were missing, came out of order or were
	// sent again. With no Packets, the loss is unknown.
	Packets, Lost uint32
	// Unrepaired means that the receiver has given up on a lost packet since the last reading.
	Unrepaired bool
	// Datagrams means that an outage shows in Lost, as with the sequence numbers of SRT and RTP. TCP hides it.
	Datagrams bool
	// Indirect means that the connection ends at a load balancer, so it says nothing about the client's network.
	Indirect bool

	// Replies counts the other end's packets without media, such as keepalives and reports. If they go on
	// while media does not, the network works.
	Replies uint32
	// Unanswered is how long the other end has left data or a probe without acknowledgement; 0: nothing is overdue.
	Unanswered time.Duration

	// Backlog is the bytes that wait at this peer, kernel included: to be read from an encoder, or to be sent
	// to an origin or a viewer.
	Backlog int
	// Blocked means that the receiver takes no more. For an encoder's link, the receiver is this peer, which
	// has stopped reading because the origin does not keep up.
	Blocked bool
	// Absent means that there is no connection at the moment, as between two origins.
	Absent bool

	// Resting means that a viewer expects no media unless it asks, as in a pause or by HLS.
	Resting bool
	// Stale means that a viewer asks for a segment that upstream should have listed or sent by now.
	Stale bool
}

// Sending describes a TCP connection that this peer writes media to. queued is the bytes that the kernel
// has not taken yet.
func Sending(info tcpinfo.Info, queued int) Link {
	link := Link{
		RoundTrip: info.RoundTrip, Packets: info.Sent, Lost: info.Retransmitted,
		Backlog: queued + info.Unsent, Blocked: info.WindowClosed,
	}
	if info.TimedOut {
		link.Unanswered = info.SinceAck
	}
	return link
}

// Receiving describes a TCP connection that this peer reads media from; see listen.ProbeSilence. unread
// is the bytes that wait in the kernel.
func Receiving(info tcpinfo.Info, unread int) Link {
	link := Link{RoundTrip: info.RoundTrip, Packets: info.Received, Lost: info.OutOfOrder, Replies: info.Bare, Backlog: unread}
	link.BusyRoundTrip = info.ReceiveRoundTrip
	if info.Probes > 0 {
		link.Unanswered = max(info.SinceAck-tcpinfo.ProbeAfter, 0)
	}
	return link
}
