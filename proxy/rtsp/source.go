package rtsp

import (
	"context"

	"srsx/proxy"
	"srsx/proxy/edge"
)

// Source serves players from this peer's pull of a stream, so they need no origin with RTSP.
type Source interface {
	// Open joins an admitted player to its stream, and waits until the tracks are known. ctx bounds only that wait.
	// [proxy.RefusalOf] translates the error. The caller must close the feed.
	Open(ctx context.Context, session proxy.Session, r edge.Request) (Feed, error)

	// CanRelay reports whether any origin has an RTSP port, for a player whose Open has failed.
	CanRelay() bool
}

// Feed is the media of one player. It is not safe for concurrent use.
type Feed interface {
	// Description returns the SDP, with one media section for each track. The server adds the control attributes.
	Description() []byte

	// Start comes once before Next, and chooses the first key frame. By UDP, a large cached GOP would overflow the
	// player's socket.
	Start(byUDP bool, userAgent string)

	// Backlog returns the bytes of media that wait for Next. Any goroutine may call it.
	Backlog() int

	// Next waits for media, and returns all that is there. Each buffer holds whole interleaved frames (RFC 2326,
	// section 10.12), with the RTP of track n on channel 2n and its RTCP on channel 2n+1. The caller does not change
	// the buffers, so players may share them, and does not use them after the next call. io.EOF ends the stream.
	Next(ctx context.Context) ([][]byte, error)

	Close()
}
