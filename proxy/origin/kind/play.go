package kind

import (
	"cmp"
	"context"
	"path"
	"time"

	"srsx/lb"
	"srsx/proxy/transport/rtmpwire"
)

// playTimeout bounds the handshake, and each write.
const playTimeout = time.Second

// Play asks the origin for a stream by RTMP, without a token. The connection closes when ctx ends.
func (c Client) Play(ctx context.Context, s Stream) (*rtmpwire.Conn, error) {
	if len(c.Origin.Endpoints.RTMP) == 0 {
		return nil, ErrUnsupported
	}

	tcp, err := c.Uplink.DialForCheck(ctx, c.Origin.Endpoints.RTMP[0])
	if err != nil {
		return nil, err
	}

	context.AfterFunc(ctx, func() { _ = tcp.Close() })

	conn := rtmpwire.NewConn(tcp, playTimeout)
	err = rtmpwire.Connect(conn)
	if err != nil {
		return nil, err
	}

	conn.QueueCommand(ConnectCommand(cmp.Or(s.VHost, lb.DefaultVHost), path.Dir(s.Path)))
	conn.QueueCommand(rtmpwire.Command{Name: "createStream", Transaction: 2})
	conn.QueueCommand(rtmpwire.Command{Name: "play", StreamID: 1, Args: []any{path.Base(s.Path)}})

	return conn, nil
}

// ConnectCommand returns the first command of an RTMP client (Adobe's RTMP specification, section 7.2.1.1).
func ConnectCommand(host, app string) rtmpwire.Command {
	props := []rtmpwire.Property{{Name: "app", Value: app}, {Name: "tcUrl", Value: "rtmp://" + host + "/" + app}}

	return rtmpwire.Command{Name: "connect", Transaction: 1, Object: rtmpwire.Object{Props: props}}
}
