package detect

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"srsx/proxy/origin/kind"
	"srsx/proxy/rtmp/wire"
)

// maxBeforeResult bounds the messages that an origin sends before it answers connect.
const maxBeforeResult = 16

// greetRTMP connects to an origin without an HTTP port. It publishes and plays nothing. A server that
// closes the connection has answered too: it may lack the app, or want a PROXY header.
func greetRTMP(ctx context.Context, endpoint string) (kind.Greeting, error) {
	tcp, err := (&net.Dialer{}).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return kind.Greeting{}, err
	}
	defer tcp.Close()
	stop := context.AfterFunc(ctx, func() { _ = tcp.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	result, err := connect(wire.NewConn(tcp, askTimeout), endpoint)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return kind.Greeting{}, err
	}
	properties, _ := result.Object.(wire.Object)
	texts := map[string]string{"fmsVer": properties.Text("fmsVer")}
	for _, arg := range result.Args {
		info, _ := arg.(wire.Object)
		data, _ := info.Get("data").(wire.ECMAArray)
		for _, p := range data {
			texts[p.Name], _ = p.Value.(string)
		}
	}
	return kind.Greeting{Connect: texts}, nil
}

// connect returns the answer to the command connect (RTMP 1.0 section 7.2.1.1).
func connect(conn *wire.Conn, endpoint string) (wire.Command, error) {
	conn.SetLimit(wire.MaxCommand)
	err := wire.Connect(conn)
	if err != nil {
		return wire.Command{}, err
	}
	app := wire.Object{Props: []wire.Property{{Name: "app", Value: "live"}, {Name: "tcUrl", Value: "rtmp://" + endpoint + "/live"}}}
	conn.QueueCommand(wire.Command{Name: "connect", Transaction: 1, Object: app})
	for range maxBeforeResult {
		m, err := conn.ReadMessage()
		if err != nil {
			return wire.Command{}, err
		}
		if reply, _ := wire.ParseCommand(m); reply.Transaction == 1 { // anything else has none
			return reply, nil
		}
	}
	return wire.Command{}, nil
}
