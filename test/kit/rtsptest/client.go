// Package rtsptest imitates clients and origins of RTSP, with a track of H.264 and one of G.711.
package rtsptest

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/pion/rtp"

	"srsx/proxy"
	"srsx/proxy/transport/rtspwire"
	"srsx/test/kit/waittest"
)

// SDP describes each stream.
const SDP = "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=test\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\n" +
	"m=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:trackID=0\r\nm=audio 0 RTP/AVP 0\r\na=control:trackID=1\r\n"

// Picture returns the key frame number n of 25 a second, with a label as its content.
func Picture(n int, label string) []byte { return frame(96, n, 3600, "\x65"+label) }

// Sound returns the silence that goes with a picture.
func Sound(n int) []byte { return frame(0, n, 320, "silence") }

func frame(payloadType uint8, n, ticks int, payload string) []byte {
	header := rtp.Header{Version: 2, Marker: true, PayloadType: payloadType, SequenceNumber: uint16(n), Timestamp: uint32(n * ticks)}
	b, _ := rtp.Packet{Header: header, Payload: []byte(payload)}.Marshal() // it has no padding

	return b
}

// Client is an encoder or a player.
type Client struct {
	Conn  net.Conn
	Login string // USER:PASSWORD, sent with each request

	in rtspwire.Reader
}

// Dial connects a client until the test ends.
func Dial(tb testing.TB, addr string) *Client {
	conn, err := new(net.Dialer).DialContext(tb.Context(), "tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })

	return &Client{Conn: conn}
}

// Ask returns the answer, and skips media. Its status is 0 if the connection has ended.
func (c *Client) Ask(method, path string, header ...string) (m rtspwire.Message) {
	lines := append([]string{method + " rtsp://host/" + path + " RTSP/1.0", "CSeq: 7"}, header...)
	if c.Login != "" {
		lines = append(lines, "Authorization: Basic "+base64.StdEncoding.EncodeToString([]byte(c.Login)))
	}

	_, err := c.Conn.Write(rtspwire.AppendText(nil, lines, map[string]string{"ANNOUNCE": SDP}[method]))
	for err == nil && m.Status == 0 {
		m, err = c.Next()
	}

	return m
}

// Next returns a message that the caller owns.
func (c *Client) Next() (rtspwire.Message, error) {
	_ = c.Conn.SetReadDeadline(time.Now().Add(waittest.Timeout))

	m, err := c.in.Read(c.Conn)
	m.Body = bytes.Clone(m.Body)

	return m, err
}

// Play asks for both tracks by TCP. A refusal wraps a [proxy.StatusError].
func (c *Client) Play(path string) error { return c.start(path, "DESCRIBE", "PLAY") }

// Publish is Play for an encoder.
func (c *Client) Publish(path string) error { return c.start(path, "ANNOUNCE", "RECORD") }

func (c *Client) start(path, first, last string) error {
	for _, step := range [][2]string{{first}, {"SETUP", "/trackID=0"}, {"SETUP", "/trackID=1"}, {last}} {
		m := c.Ask(step[0], path+step[1], "Transport: RTP/AVP/TCP")
		if m.Status != http.StatusOK {
			return fmt.Errorf("%s: %w %s", step[0], proxy.StatusError(m.Status), m.Reason)
		}
	}

	return nil
}

// Send sends a picture with its sound.
func (c *Client) Send(n int, label string) {
	_, _ = c.Conn.Write(rtspwire.AppendFrame(rtspwire.AppendFrame(nil, 0, Picture(n, label)), 2, Sound(n)))
}
