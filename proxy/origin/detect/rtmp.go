package detect

import (
	"context"
	"errors"
	"os"
	"time"

	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// maxBeforeResult bounds the messages that an origin sends before it answers connect.
const maxBeforeResult = 16

// greetRTMP connects to an origin without an HTTP port. It publishes and plays nothing. A server that
// closes the connection has answered too: it may lack the app, or want a PROXY header.
func greetRTMP(ctx context.Context, dialer *uplink.Dialer, endpoint string) (kind.Greeting, error) {
	tcp, err := dialer.Dial(ctx, endpoint)
	if err != nil {
		return kind.Greeting{}, err
	}
	defer tcp.Close()
	stop := context.AfterFunc(ctx, func() { _ = tcp.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	result, err := connect(rtmpwire.NewConn(tcp, askTimeout), uplink.Authority(endpoint))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return kind.Greeting{}, err
	}

	return greetingOf(result), nil
}

// RTMPHabits returns the habits of the origin that has sent an answer to connect. It does no I/O.
func RTMPHabits(answer rtmpwire.Command) kind.RTMPHabits {
	greeting := greetingOf(answer)
	for _, k := range products() {
		if id, ok := k.Identify(context.Background(), kind.Client{}, greeting); ok {
			return k.Dialect(id).RTMP
		}
	}

	return kind.RTMPHabits{}
}

func greetingOf(result rtmpwire.Command) kind.Greeting {
	properties, _ := result.Object.(rtmpwire.Object)
	texts := map[string]string{"fmsVer": properties.Text("fmsVer")}
	for _, arg := range result.Args {
		info, _ := arg.(rtmpwire.Object)
		data, _ := info.Get("data").(rtmpwire.ECMAArray)
		for _, p := range data {
			texts[p.Name], _ = p.Value.(string)
		}
	}
	return kind.Greeting{Connect: texts}
}

// connect returns the answer to the command connect (RTMP 1.0 section 7.2.1.1).
func connect(conn *rtmpwire.Conn, endpoint string) (rtmpwire.Command, error) {
	conn.SetLimit(rtmpwire.MaxCommand)
	err := rtmpwire.Connect(conn)
	if err != nil {
		return rtmpwire.Command{}, err
	}
	app := rtmpwire.Object{Props: []rtmpwire.Property{{Name: "app", Value: "live"}, {Name: "tcUrl", Value: "rtmp://" + endpoint + "/live"}}}
	conn.QueueCommand(rtmpwire.Command{Name: "connect", Transaction: 1, Object: app})
	for range maxBeforeResult {
		m, err := conn.ReadMessage()
		if err != nil {
			return rtmpwire.Command{}, err
		}
		if reply, _ := rtmpwire.ParseCommand(m); reply.Transaction == 1 { // anything else has none
			return reply, nil
		}
	}
	return rtmpwire.Command{}, nil
}
