//go:build full

package e2e

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"strconv"
	"strings"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/rtsptest"
)

// silenceTime is how long a client waits where silence is an answer: at a closed UDP port, or for a stream that may not exist.
const silenceTime = 8 * time.Second

// try reports whether a client is served. The hook gets its number.
func (d *differential) try(number int, c drawnClient) bool {
	timeout := stepTimeout
	if c.protocol == "flv" {
		timeout = silenceTime
	}

	ctx, cancel := context.WithTimeout(d.t.Context(), timeout)
	defer cancel()

	ips := []string{d.hosts["server"].IP(), "fd00::1"}
	if c.from == "server" {
		ips = []string{"127.0.0.1", "::1"}
	}
	if c.isIPv6 {
		ips = ips[1:]
	}
	addr := net.JoinHostPort(ips[0], strconv.Itoa(c.port))

	query := fmt.Sprint("n=", number)
	if user, pass, hasLogin := strings.Cut(c.login, ":"); hasLogin {
		query += "&user=" + user + "&pass=" + pass
	}
	if c.queryVHost != "" {
		query += "&vhost=" + c.queryVHost
	}
	if strings.HasSuffix(c.protocol, "-publish") {
		c.path = fmt.Sprint("live/new", number)
	}

	switch strings.TrimSuffix(c.protocol, "-publish") {
	case "rtmp":
		return d.tryRTMP(ctx, c, addr, query)
	case "srt":
		return d.trySRT(c, addr, query)
	case "rtsp":
		return d.tryRTSP(ctx, c, addr)
	default:
		return d.tryHTTP(ctx, c, addr, query)
	}
}

func (d *differential) tryRTMP(ctx context.Context, c drawnClient, addr, query string) bool {
	app, name, _ := strings.Cut(c.path+"?"+query, "/")
	target := mediatest.Target{Addr: addr, From: d.hosts[c.from], TCURL: "rtmp://" + cmp.Or(c.host, addr) + "/" + app}
	if c.header != "" {
		target.Prefix = []byte(d.names.Replace("PROXY TCP4 " + c.claims + " SERVER 1 1935\r\n"))
	}

	client, err := mediatest.Dial(ctx, target)
	if err != nil {
		return false
	}
	defer client.Close()

	if c.protocol == "rtmp-publish" {
		return client.Publish(name) == nil
	}

	err = client.Play(name)
	for tags := 0; err == nil && tags < 6; tags++ { // a refusal may follow the first data messages
		_, err = client.NextTag()
	}

	return err == nil
}

func (d *differential) trySRT(c drawnClient, addr, query string) bool {
	config := gosrt.DefaultConfig()
	config.ConnectionTimeout = silenceTime
	config.StreamId = strings.TrimSuffix(map[string]string{"srt": "read:", "srt-publish": "publish:"}[c.protocol]+c.path+":"+c.login, ":")

	isSRS := d.program.Kind == realorigin.SRS
	if isSRS {
		config.StreamId = strings.TrimSuffix("#!::m=publish,r="+c.path+","+strings.ReplaceAll(query, "&", ",")+",h="+c.host, ",h=")
	}

	var conn gosrt.Conn
	err := d.hosts[c.from].At(func() (err error) {
		conn, err = gosrt.Dial("srt", addr, config)
		return err
	})
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()

	// SRS accepts each caller, and closes those that it refuses.
	nullPacket := append([]byte{0x47, 0x1f, 0xff, 0x10}, make([]byte, 184)...)
	for end := time.Now().Add(silenceTime); isSRS && err == nil && time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		_, err = conn.Write(nullPacket)
	}

	return err == nil
}

func (c drawnClient) authorization() string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(c.login))
}

func (d *differential) tryRTSP(ctx context.Context, c drawnClient, addr string) bool {
	conn, err := d.hosts[c.from].DialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(stepTimeout))

	method := "DESCRIBE"
	rest := "\r\n"
	if c.protocol == "rtsp-publish" {
		method = "ANNOUNCE"
		rest = fmt.Sprintf("Content-Type: application/sdp\r\nContent-Length: %d\r\n\r\n%s", len(rtsptest.SDP), rtsptest.SDP)
	}

	_, _ = fmt.Fprintf(conn, "%s rtsp://%s/%s RTSP/1.0\r\nCSeq: 1\r\nAuthorization: %s\r\n%s", method, addr, c.path, c.authorization(), rest)
	status, _ := bufio.NewReader(conn).ReadString('\n')

	return strings.Contains(status, " 200 ")
}

func (d *differential) tryHTTP(ctx context.Context, c drawnClient, addr, query string) bool {
	paths := map[string]string{"hls": c.path + "/index.m3u8?", "whep": c.path + "/whep?", "api": "v3/config/paths/list?"}
	if d.program.Kind == realorigin.SRS {
		paths = map[string]string{
			"hls": c.path + ".m3u8?", "flv": c.path + ".flv?", "whep": "rtc/v1/whep/?app=live&stream=talk&", "api": "api/v1/clients/?",
		}
	}

	url := "http://" + addr + "/" + paths[c.protocol] + query
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if c.protocol == "whep" {
		request, _ = http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(whepOffer))
		request.Header.Set("Content-Type", "application/sdp")
	}

	request.Host = c.host
	request.Header.Set("Referer", "http://page.test/")
	if c.login != "" {
		request.Header.Set("Authorization", c.authorization())
	}
	if c.header != "" {
		request.Header.Set(c.header, d.names.Replace(c.claims))
	}

	jar, _ := cookiejar.New(nil)
	client := http.Client{Jar: jar, Transport: &http.Transport{DialContext: d.hosts[c.from].DialContext, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()

	if response.StatusCode >= http.StatusInternalServerError {
		reason, _ := io.ReadAll(io.LimitReader(response.Body, 200))
		d.t.Logf("%s for %+v: %q", response.Status, c, reason)
	}

	_, err = io.ReadFull(response.Body, make([]byte, 20)) // more than the header of FLV

	return err == nil && response.StatusCode < http.StatusMultipleChoices
}
