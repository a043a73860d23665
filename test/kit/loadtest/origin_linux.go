package loadtest

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/handshake"

	"srsx/test/kit/mediatest"
)

// serveRTMP serves a client until the reader or the sender takes over its socket.
func (d *Driver) serveRTMP(conn net.Conn) error {
	t := &tape{Conn: conn}
	if _, _, err := handshake.DoServer(t, false); err != nil {
		return err // a probe
	}
	c := mediatest.NewConn(t)
	if err := c.AnnounceChunkSize(); err != nil {
		return err
	}
	for {
		m, err := c.ReadMessage()
		if err != nil {
			return err
		}
		command, err := mediatest.ParseCommand(m)
		if err != nil {
			continue // metadata
		}
		switch command.Name {
		case "connect":
			err = c.WriteCommand(false, "_result", command.Transaction, amf0.Object{{Key: "fmsVer", Value: "FMS/3,5,3,888"}}, amf0.Object{
				{Key: "level", Value: "status"}, {Key: "code", Value: "NetConnection.Connect.Success"},
			})
		case "createStream":
			err = c.WriteCommand(false, "_result", command.Transaction, nil, 1.0)
		case "releaseStream", "FCPublish":
			err = c.WriteCommand(false, "_result", command.Transaction, nil, amf0.Undefined{})
		case "publish", "play":
			return d.start(c, t, command)
		}
		if err != nil {
			return err
		}
	}
}

// start answers publish or play and hands the connection over.
func (d *Driver) start(c *mediatest.Conn, t *tape, command mediatest.Command) error {
	s, err := d.session(command.Text(1))
	if err != nil {
		return err
	}
	code := map[string]string{"publish": "NetStream.Publish.Start", "play": "NetStream.Play.Start"}[command.Name]
	err = c.WriteCommand(true, "onStatus", 0.0, nil, amf0.Object{{Key: "level", Value: "status"}, {Key: "code", Value: code}})
	if err != nil {
		return err
	}
	if s.kind == Publish {
		return d.receive(s, t.Conn, newRTMPDecoder(), t.afterHandshake())
	}
	return d.warmUp(s, t.Conn)
}

// session looks up a session by stream name, ignoring the query. A relay may connect only once.
func (d *Driver) session(name string) (*session, error) {
	name, _, _ = strings.Cut(name, "?")
	var stream uint32
	if _, err := fmt.Sscanf(name, streamName, &stream); err != nil {
		return nil, fmt.Errorf("stream %q: %w", name, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.sessions[stream]
	switch {
	case s == nil:
		return nil, fmt.Errorf("unexpected stream %q", name)
	case s.origin.Swap(true):
		return nil, fmt.Errorf("relay reconnected for stream %q", name)
	}
	return s, nil
}

// serveHTTP serves requests until one asks for an FLV stream.
func (d *Driver) serveHTTP(conn net.Conn) error {
	in := bufio.NewReaderSize(conn, 2048)
	for {
		request, err := http.ReadRequest(in)
		if err != nil {
			return err
		}
		path := request.URL.Path
		name := path[strings.LastIndexByte(path, '/')+1:]
		switch {
		case strings.HasSuffix(name, ".flv"):
			return d.startFLV(conn, strings.TrimSuffix(name, ".flv"))
		case strings.HasSuffix(name, ".m3u8"):
			_, err = conn.Write(d.playlistResponse(strings.TrimSuffix(name, ".m3u8"), request.URL.RawQuery))
		case strings.HasSuffix(name, ".ts"):
			_, err = conn.Write(*d.segment.Load())
		default:
			_, err = conn.Write([]byte("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"))
		}
		if err != nil {
			return err
		}
	}
}

func (d *Driver) startFLV(conn net.Conn, name string) error {
	s, err := d.session(name)
	if err != nil {
		return err
	}
	const head = "HTTP/1.1 200 OK\r\nContent-Type: video/x-flv\r\nTransfer-Encoding: chunked\r\n\r\n"
	_, err = fmt.Fprintf(conn, head+"%x\r\n%s\r\n", len(flvStart), flvStart)
	if err != nil {
		return err
	}
	return d.warmUp(s, conn)
}

// warmUp makes conn the sending end of a session. It sends frames until one arrives, because some
// relays buffer small writes.
func (d *Driver) warmUp(s *session, conn net.Conn) (err error) {
	s.out, err = detach(conn)
	if err != nil {
		return err
	}
	defer close(s.warmedUp)
	p := newPacket(s.kind, newFrame(warmupSize), 1)
	tick := time.NewTicker(time.Second / 30)
	defer tick.Stop()
	for {
		if err := write(s.out, p.mark(s, time.Now())); err != nil {
			return err
		}
		select {
		case <-s.arrived:
			return nil
		case <-d.done:
			return nil
		case <-tick.C:
		}
	}
}

// receive makes a connection the reader's end of a session.
func (d *Driver) receive(s *session, conn net.Conn, decoder decoder, before []byte) (err error) {
	s.in, err = detach(conn)
	if err != nil {
		return err
	}
	return d.reader.add(s, decoder, before)
}
