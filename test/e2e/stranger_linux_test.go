//go:build full

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/srttest"
)

const (
	privateShow = "paid/film"
	strangerIP  = "203.0.113.7"

	// tryTime bounds one try. A stall can hide a way in from one run, but never invents one.
	tryTime = 4 * time.Second
)

// stranger is a host on the internet. A router leads it to each address of the reader's network, by IPv4 and IPv6.
type stranger struct {
	host *netns.Host
	ips  map[*machine][]string
}

// newStranger comes after the reader's last machine.
func newStranger(r *reader) *stranger {
	t := r.t
	router := r.lan.Host(t)
	router.Configure(t, "addr add 203.0.113.1/24 dev $DEV",
		"addr add fe80::1/64 dev $DEV nodad", "addr add fd77::ffff/64 dev $DEV nodad", "addr add 2001:db8::1/64 dev $DEV nodad")

	for _, setting := range []string{"ipv4/ip_forward", "ipv6/conf/all/forwarding"} {
		if err := router.At(func() error { return os.WriteFile("/proc/sys/net/"+setting, []byte("1"), 0o600) }); err != nil {
			t.Fatal(err)
		}
	}

	s := &stranger{host: r.lan.Host(t), ips: make(map[*machine][]string)}
	s.host.SetIP(t, strangerIP)
	s.host.Configure(t, "route add default via 203.0.113.1", "addr add 2001:db8::7/64 dev $DEV nodad", "route add default via 2001:db8::1")

	for _, m := range r.machines {
		ip6 := fmt.Sprint("fd77::", len(s.ips)+1)
		m.Configure(t, "route add default via "+router.IP(), "addr add "+ip6+"/64 dev $DEV nodad", "route add default via fd77::ffff")
		s.ips[m] = []string{m.IP(), ip6}
	}

	return s
}

// listeningSocket matches the protocol and the port in a line of ss.
var listeningSocket = regexp.MustCompile(`(?m)^(tcp|udp) +\S+ +\d+ +\d+ +\S*:(\d+) `)

// tryEveryPort tries each way at each port that a socket of any machine has, and returns what has worked.
func (s *stranger) tryEveryPort(t *testing.T) (gains []string) {
	t.Helper()

	var mu sync.Mutex
	var trying sync.WaitGroup

	for m, ips := range s.ips {
		sockets := listeningSocket.FindAllStringSubmatch(m.run(t, "ss -Hltun | cat"), -1)
		if len(sockets) == 0 {
			t.Fatalf("%s has no sockets", m.IP())
		}

		for _, socket := range sockets {
			for name, works := range s.ways(socket[1]) {
				for _, ip := range ips {
					trying.Go(func() {
						addr := net.JoinHostPort(ip, socket[2])
						if works(t.Context(), addr) {
							mu.Lock()
							defer mu.Unlock()
							gains = append(gains, addr+" "+name)
						}
					})
				}
			}
		}
	}
	trying.Wait()

	slices.Sort(gains)

	return slices.Compact(gains)
}

// way reports whether the stranger gets, lists or sends a private show at an address.
type way func(ctx context.Context, addr string) bool

func (s *stranger) ways(network string) map[string]way {
	if network == "udp" {
		return map[string]way{"plays by SRT": s.callsSRT(privateShow + ",m=request"), "publishes by SRT": s.callsSRT("paid/own,m=publish")}
	}

	const heartbeat = `{"ip":"` + strangerIP + `","server":"stranger","service":"a","pid":"1","rtmp":["1935"]}`
	const media, list = `^(FLV|#EXTM3U|G\x40)`, `film`

	ways := map[string]way{
		"plays by RTMP": s.playsRTMP, "publishes by RTMP": s.publishesRTMP, "plays by RTSP": s.describesRTSP,
		"registers":            s.asks("/api/v1/srs/register", heartbeat, `"code": ?0`),
		"plays by WHEP":        s.asks("/"+privateShow+"/whep", offerForPictures, `^v=0`),
		"plays by WHEP of SRS": s.asks("/rtc/v1/whep/?app=paid&stream=film", offerForPictures, `^v=0`),
	}

	for _, end := range []string{".flv", ".ts", ".m3u8", "/index.m3u8"} {
		ways["plays "+end] = s.asks("/"+privateShow+end, "", media)
	}
	for _, path := range []string{"/api/v1/streams/", "/api/v1/placements", "/v3/paths/list", "/metrics"} {
		ways["reads "+path] = s.asks(path, "", list)
	}

	return ways
}

const offerForPictures = "v=0\r\no=- 1 1 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0\r\nm=video 9 UDP/TLS/RTP/SAVPF 96\r\nc=IN IP4 0.0.0.0\r\n" +
	"a=mid:0\r\na=recvonly\r\na=rtcp-mux\r\na=setup:actpass\r\na=ice-ufrag:stranger\r\na=ice-pwd:strangerstrangerstranger\r\n" +
	"a=fingerprint:sha-256 00:01:02:03:04:05:06:07:08:09:0A:0B:0C:0D:0E:0F:10:11:12:13:14:15:16:17:18:19:1A:1B:1C:1D:1E:1F\r\n" +
	"a=rtpmap:96 H264/90000\r\na=fmtp:96 level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f\r\n"

// asks makes a request in the name of the server's own host, by POST if it has a body. The answer must match a pattern.
func (s *stranger) asks(path, body, pattern string) way {
	client := &http.Client{Timeout: tryTime, Transport: &http.Transport{DialContext: s.host.DialContext, DisableKeepAlives: true}}
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""]
	contentType := map[bool]string{true: "application/sdp", false: "application/json"}[body == offerForPictures]

	return func(ctx context.Context, addr string) bool {
		request, _ := http.NewRequestWithContext(ctx, method, "http://"+addr+path, strings.NewReader(body))
		request.Header = http.Header{"Content-Type": {contentType}, "X-Forwarded-For": {"127.0.0.1"}, "X-Real-Ip": {"127.0.0.1"}}

		response, err := client.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()

		answer, _ := io.ReadAll(io.LimitReader(response.Body, 256<<10)) // a live body ends with the timeout

		return response.StatusCode < http.StatusMultipleChoices && regexp.MustCompile(pattern).Match(answer)
	}
}

func (s *stranger) playsRTMP(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()

	client, err := mediatest.Dial(ctx, mediatest.Target{Addr: addr, From: s.host, App: "paid"})
	if err != nil {
		return false
	}
	defer client.Close()

	if client.Play("film") != nil {
		return false
	}

	for {
		tag, err := client.NextTag()
		if err != nil || tag.Type == mediatest.TypeVideo {
			return err == nil
		}
	}
}

// publishesRTMP sends for a while, because MediaMTX 1.17 refuses an encoder only after it has said yes.
func (s *stranger) publishesRTMP(ctx context.Context, addr string) bool {
	const sendTime = 12 * time.Second

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	deadline := time.AfterFunc(tryTime, cancel)
	defer deadline.Stop()

	client, err := mediatest.Dial(ctx, mediatest.Target{Addr: addr, From: s.host, App: "paid"})
	if err != nil {
		return false
	}
	defer client.Close()

	if client.Publish("own") != nil || !deadline.Reset(sendTime) {
		return false
	}

	_ = client.Send(ctx, mediatest.NewPattern("own")) // it ends with an error either way

	return ctx.Err() != nil
}

func (s *stranger) describesRTSP(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()

	conn, err := s.host.DialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(tryTime))
	_, _ = fmt.Fprintf(conn, "DESCRIBE rtsp://%s/%s RTSP/1.0\r\nCSeq: 1\r\n\r\n", addr, privateShow)
	status, _ := bufio.NewReader(conn).ReadString('\n')

	return strings.HasPrefix(status, "RTSP/1.0 200")
}

func (s *stranger) callsSRT(resource string) way {
	return func(_ context.Context, addr string) bool {
		err := s.host.At(func() error {
			conn, err := srttest.CallBriefly(addr, "#!::r="+resource, "")
			if err == nil {
				_ = conn.Close()
			}

			return err
		})

		return err == nil
	}
}
