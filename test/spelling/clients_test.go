//go:build full

package spelling

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
)

// The clients that have the key come from another address than those that do not, so that a rule can tell
// them apart. SRT clients cannot choose their address, but they ask for other streams.
var (
	stranger  = &net.Dialer{}
	keyHolder = &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
)

// call is what a client needs. A client returns nil only if the marker has arrived.
type call struct {
	to        *peertest.Ports
	from      *net.Dialer
	direction direction
	fields    []string
	marker    string
}

// rtmpClient's fields are the tcUrl, the app, and commands with a name each.
func rtmpClient(ctx context.Context, c call) error {
	client, err := startRTMP(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	if c.direction == publish {
		// An origin may drop the frames. The loop below notices if it also closes the connection.
		_ = sendBurst(rtmpWriter(client, "<intruder>"))
	}
	for {
		tag, err := client.NextTag()
		if err != nil {
			return err
		}
		if bytes.Contains(tag.Data, []byte(c.marker)) {
			return nil
		}
	}
}

func startRTMP(ctx context.Context, c call) (*mediatest.Client, error) {
	client, err := mediatest.Dial(ctx, mediatest.Target{Addr: c.to.RTMP, From: c.from, TCURL: c.fields[0], App: c.fields[1]})
	if err != nil {
		return nil, err
	}
	for _, field := range c.fields[2:] {
		command, name, _ := strings.Cut(field, " ")
		switch direction(command) {
		case play:
			err = client.Play(name)
		case publish:
			err = client.Publish(name)
		default:
			err = client.WriteCommand(false, command, 2.0, nil, name)
		}
		if err != nil {
			client.Close()
			return nil, err
		}
	}
	return client, nil
}

// srtClient's field is the stream id.
func srtClient(ctx context.Context, c call) error {
	conn, err := startSRT(ctx, c)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = readUntil(conn, c.marker)
	return err
}

func startSRT(ctx context.Context, c call) (net.Conn, error) {
	config := gosrt.DefaultConfig()
	config.StreamId = c.fields[0]
	config.PeerIdleTimeout = controlTimeout
	conn, err := gosrt.Dial("srt", c.to.SRT, config)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return conn, nil
}

// httpClient's fields are the Host header and the request target.
func httpClient(ctx context.Context, c call) error {
	_, err := follow(ctx, c)
	return err
}

// follow goes through redirects and playlists until the marker arrives. It returns the targets that had content.
func follow(ctx context.Context, c call) ([]string, error) {
	var targets []string
	target := c.fields[1]
	for range 5 {
		response, err := exchange(ctx, c.from, c.to.HTTP, "GET "+target+" HTTP/1.1\r\nHost: "+c.fields[0]+"\r\n\r\n")
		if err != nil {
			return nil, err
		}
		body, err := readUntil(response.Body, c.marker)
		_ = response.Body.Close()
		next := response.Header.Get("Location")
		switch {
		case err == nil:
			return append(targets, target), nil
		case strings.HasPrefix(body, "#EXTM3U"):
			targets = append(targets, target)
			next = escapeLetters.Replace(lastURI(body))
		case next == "":
			return nil, fmt.Errorf("GET %s: %s, %.80q: %w", target, response.Status, body, err)
		}
		target = resolve(target, next)
	}
	return nil, errors.New("the playlists or redirects do not end")
}

func lastURI(playlist string) string {
	uri := ""
	for line := range strings.Lines(playlist) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			uri = line
		}
	}
	return uri
}

// resolve keeps the spelling of the target's folder, which net/url would clean.
func resolve(target, uri string) string {
	if strings.HasPrefix(uri, "/") || strings.HasPrefix(uri, "http://") {
		return uri
	}
	target, _, _ = strings.Cut(target, "?")
	uri, leavesFolder := strings.CutPrefix(strings.TrimPrefix(uri, "./"), "../")
	if leavesFolder {
		target = target[:max(strings.LastIndex(target, "/"), 0)]
	}
	return target[:strings.LastIndex(target, "/")+1] + uri
}

// webrtcClient's fields are the Host header, the request target and the body. It only sends the
// offer: the origin reports the stream before any media flows.
func webrtcClient(ctx context.Context, c call) error {
	sdp := offer(c.direction)
	contentType := "application/sdp"
	if c.fields[2] != "{sdp}" {
		sdp = strconv.Quote(sdp)
		contentType = "application/json"
	}
	body := strings.Replace(c.fields[2], "{sdp}", sdp, 1)
	response, err := exchange(ctx, c.from, c.to.API, fmt.Sprintf(
		"POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s",
		c.fields[1], c.fields[0], contentType, len(body), body))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := readUntil(response.Body, c.marker)
	return fmt.Errorf("%s, %.80q: %w", response.Status, answer, err)
}

func offer(d direction) string {
	flow := map[direction]string{play: "recvonly", publish: "sendonly"}[d]
	return strings.Join([]string{
		"v=0", "o=- 1 1 IN IP4 127.0.0.1", "s=-", "t=0 0", "a=group:BUNDLE 0",
		"m=video 9 UDP/TLS/RTP/SAVPF 106", "c=IN IP4 0.0.0.0", "a=mid:0", "a=" + flow, "a=rtcp-mux",
		fmt.Sprintf("a=ice-ufrag:%08x", rand.Uint32()), "a=ice-pwd:" + strings.Repeat("p", 32),
		"a=fingerprint:sha-256 " + strings.Repeat("AB:", 31) + "AB", "a=setup:actpass",
		"a=rtpmap:106 H264/90000", "a=fmtp:106 level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f",
		"a=ssrc:1 cname:spelling", "a=ssrc:1 msid:stream video", "",
	}, "\r\n")
}

// exchange sends a request byte for byte. The end of ctx closes the connection.
func exchange(ctx context.Context, from *net.Dialer, addr, request string) (*http.Response, error) {
	conn, err := from.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, err = io.WriteString(conn, request)
	if err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	// The original Close would read a live body to its end.
	response.Body = struct {
		io.Reader
		io.Closer
	}{response.Body, conn}
	return response, nil
}

// readUntil returns what it has read. The error is nil only if that contains the marker.
func readUntil(r io.Reader, marker string) (string, error) {
	var text strings.Builder
	buffer := make([]byte, 4096)
	for {
		n, err := r.Read(buffer)
		text.Write(buffer[:n])
		if strings.Contains(text.String(), marker) {
			return text.String(), nil
		}
		if err != nil {
			return text.String(), err
		}
	}
}

// run sends an attempt, and ends its connections after the timeout.
func (a *attempt) run(ctx context.Context, c call, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c.direction = a.protocol.direction
	return a.protocol.client(ctx, c)
}
