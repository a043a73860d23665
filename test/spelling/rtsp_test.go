//go:build full

package spelling

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"srsx/proxy/transport/rtspwire"
	"srsx/test/kit/rtsptest"
)

const (
	rtspURL     = "rtsp://{host}/{app}/{name}{?}"
	rtspOpenURL = "rtsp://127.0.0.1/live/open"
)

var (
	rtspPlay = &protocol{
		name: "rtsp-play", direction: play, client: rtspClient,
		plain: []string{rtspPlayer(rtspURL, rtspURL)},
		odd: []string{
			rtspPlayer(rtspOpenURL, rtspURL),
			rtspPlayer(rtspURL, rtspOpenURL),
			rtspPlayer(rtspOpenURL+"/../../{app}/{name}{?}", rtspURL),
			rtspPlayer("rtsp://{host}/{app}?x=/{name}{&}", rtspURL),
			rtspPlayer("rtsp://{host}/{top}?x=/{rest}{&}", rtspURL),
			rtspPlayer(rtspOpenURL+"@{host}/{app}/{name}{?}", rtspURL),
			rtspPlayer(rtspURL+"/trackID=0", rtspURL),
			"DESCRIBE " + rtspOpenURL + " | " + rtspPlayer(rtspURL, rtspURL),
			"SETUP " + rtspURL + "/trackID=0 | PLAY " + rtspURL,
		},
	}
	rtspPublish = &protocol{
		name: "rtsp-publish", direction: publish, client: rtspClient, idle: true,
		plain: []string{"ANNOUNCE " + rtspURL},
		odd: []string{
			"ANNOUNCE " + rtspURL + "/",
			"ANNOUNCE rtsp://{host}/{app}?x=/{name}{&}",
			"ANNOUNCE rtsp://{host}/{top}?x=/{rest}{&}",
			"ANNOUNCE rtsp://127.0.0.1/live/spare{n}@{host}/{app}/{name}{?}",
			"ANNOUNCE rtsp://{host}/live/spare{n} | ANNOUNCE " + rtspURL,
			"DESCRIBE " + rtspOpenURL + " | ANNOUNCE " + rtspURL,
		},
	}
)

func rtspPlayer(described, played string) string {
	return "DESCRIBE " + described + " | SETUP " + played + "/trackID=0 | PLAY " + played
}

// rtspClient's fields are a method and a URL each. It goes on after a refusal.
func rtspClient(ctx context.Context, c call) error {
	conn, err := c.from.DialContext(ctx, "tcp", c.to.RTSP)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	var in rtspwire.Reader
	var m rtspwire.Message
	var session string
	for i, line := range c.fields {
		rest := "Transport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n\r\n"
		if strings.HasPrefix(line, "ANNOUNCE") {
			rest = fmt.Sprintf("Content-Type: application/sdp\r\nContent-Length: %d\r\n\r\n%s", len(rtsptest.SDP), rtsptest.SDP)
		}
		_, _ = fmt.Fprintf(conn, "%s RTSP/1.0\r\nCSeq: %d\r\n%s%s", line, i+1, session, rest) // the read fails too

		m, err = in.Read(conn)
		if err != nil {
			return fmt.Errorf("%s: %w", line, err)
		}

		if id, _, _ := strings.Cut(m.Header.Get("Session"), ";"); id != "" {
			session = "Session: " + id + "\r\n"
		}
	}

	if m.Status > http.StatusOK {
		return fmt.Errorf("status %d %s", m.Status, m.Reason)
	}

	for err == nil && !strings.Contains(string(m.Body), c.marker) {
		m, err = in.Read(conn)
	}

	return err
}
