//go:build full

package real

import (
	"context"
	"fmt"
	"net"
	"reflect"
	"sync"
	"time"

	gosrt "github.com/datarhei/gosrt"
)

// reconnectDelay is the time between two attempts of a client.
const reconnectDelay = 200 * time.Millisecond

// socketBuffer has room for the datagrams of a key frame.
const socketBuffer = 4 << 20

// client is what encoders and viewers share: they reconnect until the show ends.
type client struct {
	servers []server // it tries the next one after each connection

	mu      sync.Mutex
	current string // guarded by mu; the name of the server
}

func (c *client) keepConnected(ctx context.Context, connect func(context.Context, server)) {
	for i := 0; ctx.Err() == nil; i++ {
		to := c.servers[i%len(c.servers)]
		c.mu.Lock()
		c.current = to.name
		c.mu.Unlock()
		connection, cancel := context.WithCancel(ctx)
		connect(connection, to)
		cancel()
		sleep(ctx, reconnectDelay)
	}
}

func (c *client) isAt(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current == name
}

func cutBy(s server, reason error) error {
	return fmt.Errorf("%s cut by %s: %w", clock(), s.name, reason)
}

// clock returns the time of day, by which the report matches the peers' logs.
func clock() string { return time.Now().Format("15:04:05.000") }

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// callSRT connects until ctx ends.
func callSRT(ctx context.Context, to server, streamID string) (gosrt.Conn, error) {
	config := gosrt.DefaultConfig()
	config.StreamId = streamID
	config.Passphrase = to.passphrase
	config.PeerIdleTimeout = 5 * time.Second // as in libsrt
	config.ReceiverLatency = seatOf(ctx).repairTime
	config.PeerLatency = config.ReceiverLatency

	// An encoder changes its keys several times in a show. On a line with loss it must not: gosrt marks a
	// repeated packet with the current key, even if it has used the other.
	if seatOf(ctx).host == nil {
		config.KMRefreshRate = 400 // packets
		config.KMPreAnnounce = 190
	}

	started := time.Now()
	var conn gosrt.Conn
	err := seatOf(ctx).at(func() (err error) {
		conn, err = gosrt.Dial("srt", to.SRT, config)
		return err
	})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	// Unlike libsrt, gosrt starts its clock before the handshake, which would take that time off the latency.
	dialer := reflect.ValueOf(conn).Elem()
	drift := (*uint64)(dialer.FieldByName("conn").Elem().FieldByName("tsbpdDrift").Addr().UnsafePointer())
	*drift = uint64(time.Since(started).Microseconds())

	// It also keeps the system's socket buffer, and has no setting for it.
	socket := (*net.UDPConn)(dialer.FieldByName("pc").UnsafePointer())
	return conn, socket.SetReadBuffer(socketBuffer)
}
