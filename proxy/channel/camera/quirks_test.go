package camera

import (
	"bufio"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/pion/rtp"
)

const twoTracks = "v=0\r\ns=x\r\nt=0 0\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=fmtp:96 packetization-mode=1\r\n" +
	"a=control:picture\r\nm=audio 0 RTP/AVP 97\r\na=control:sound\r\na=rtpmap:97 MPEG4-GENERIC/16000/1\r\n" +
	"a=fmtp:97 streamtype=5;mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config=1408\r\n"

// oddCamera has the login admin:right, sends no media, and hangs up after a minute without a valid request.
type oddCamera struct {
	quirk    string
	refusals atomic.Int32
}

func (c *oddCamera) DialContext(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go c.serve(far)

	return near, nil
}

func (c *oddCamera) serve(conn net.Conn) {
	defer conn.Close()

	var request base.Request
	reader := bufio.NewReader(conn)
	for request.Unmarshal(reader) == nil && request.Method != base.Teardown {
		response := c.answer(&request)
		if response.StatusCode == base.StatusOK {
			_ = conn.SetDeadline(time.Now().Add(time.Minute))
		}

		response.Header["CSeq"] = request.Header["CSeq"]
		data, _ := response.Marshal()
		_, _ = conn.Write(data)
	}
}

func (c *oddCamera) answer(request *base.Request) base.Response {
	offers := c.challenge(request)
	if offers != nil {
		c.refusals.Add(int32(len(request.Header["Authorization"])))
		return base.Response{StatusCode: base.StatusUnauthorized, Header: base.Header{"WWW-Authenticate": offers}}
	}

	response := base.Response{StatusCode: base.StatusOK, Header: base.Header{
		"Content-Type": {"application/sdp"}, "Session": {"1;timeout=60"}, "Transport": request.Header["Transport"],
	}}
	switch {
	case request.Method == base.Describe && c.quirk == "no config":
		response.Body = []byte(strings.Replace(twoTracks, ";config=1408", "", 1))
	case request.Method == base.Describe && c.quirk == "percent":
		response.Body = []byte(strings.Replace(twoTracks, "picture", "quality=50%", 1))
	case request.Method == base.Describe:
		response.Body = []byte(twoTracks)
	case strings.HasSuffix(request.URL.Path, "sound") && c.quirk == "no setup":
		response.StatusCode = base.StatusUnsupportedMediaType
	}

	return response
}

// challenge returns nil for a valid login.
func (c *oddCamera) challenge(request *base.Request) base.HeaderValue {
	got := make(map[string]string)
	for _, pair := range regexp.MustCompile(`(\w+)="?([^",]*)`).FindAllStringSubmatch(strings.Join(request.Header["Authorization"], ""), -1) {
		got[pair[1]] = pair[2]
	}

	nonce := "n"
	if c.quirk == "new nonces" {
		nonce = string(request.Method) // so also the first keep-alive is refused
	}

	offer := `Digest realm="c", stale=TRUE, nonce="` + nonce + `"`
	if c.quirk == "qop" {
		offer += `, qop="auth-int, auth"`
		nonce += ":" + got["nc"] + ":" + got["cnonce"] + ":" + got["qop"]
	}

	hash := func(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }
	switch {
	case got["response"] == hash(hash("admin:c:right")+":"+nonce+":"+hash(string(request.Method)+":"+request.URL.String())):
		return nil
	case c.quirk == "false SHA-256":
		return base.HeaderValue{offer + ", algorithm=SHA-256", offer, offer + ", algorithm=SHA-256"}
	default:
		return base.HeaderValue{offer}
	}
}

func TestOddCameraPlaysAndGetsAWrongPasswordOnce(t *testing.T) {
	for quirk, leftOut := range map[string]Error{
		"new nonces": {}, "qop": {}, "false SHA-256": {}, "no config": errBadSound, "no setup": errRefusedSound,
	} {
		t.Run(quirk, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cam := &oddCamera{quirk: quirk}
				_, err := play(t, NewClient(cam), "rtsp://admin:wrong@camera/a")
				if !errors.Is(err, errLogin) || cam.refusals.Load() != 1 {
					t.Errorf("a wrong password: %v, after %d logins", err, cam.refusals.Load())
				}

				source, err := play(t, NewClient(cam), "rtsp://admin:right@camera/a")
				if err != nil {
					t.Fatal(err)
				}

				time.Sleep(3 * time.Minute)
				if source.ctx.Err() != nil || source.LeftOut() != leftOut {
					t.Errorf("ended by %v, and left out %q; want %q", context.Cause(source.ctx), source.LeftOut(), leftOut)
				}
			})
		})
	}
}

func TestNameOfATrackEndsNoPeer(t *testing.T) {
	_, err := play(t, NewClient(&oddCamera{quirk: "percent"}), "rtsp://admin:right@camera/a")
	if !errors.Is(err, errTrackName) {
		t.Errorf("got %v", err)
	}
}

func TestAACNeedsNoMarker(t *testing.T) {
	f := &format.MPEG4Audio{Config: &mpeg4audio.AudioSpecificConfig{}, SizeLength: 13, IndexLength: 3, IndexDeltaLength: 3}
	_ = f.Config.Unmarshal([]byte{0x14, 0x08})
	sound, err := newAAC(f, &timeline{start: time.Now()})
	if err != nil {
		t.Fatal(err)
	}

	messages := sound.read(&rtp.Packet{Payload: []byte{0, 0x10, 0, 0x20, 0x01, 0x18, 0x20, 0x07}}, time.Now())
	if len(messages) != 2 {
		t.Errorf("got %v; want a header and a frame", messages)
	}
}
