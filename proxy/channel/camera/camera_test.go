// The certificates of some cameras have a negative serial number.
//go:debug x509negativeserial=1

package camera

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	rtpformat "github.com/bluenviron/gortsplib/v5/pkg/format"

	"srsx/test/kit/cameratest"
)

func play(t *testing.T, client *Client, address string) (*Source, error) {
	t.Helper()

	u, err := ParseAddress(address)
	if err != nil {
		t.Fatal(err)
	}

	source, err := client.Open(t.Context(), u)
	if err == nil {
		t.Cleanup(func() { _ = source.Close() })
	}

	return source, err
}

func TestFailuresNameTheNextStep(t *testing.T) {
	good := cameratest.Start(t, cameratest.Config{}).Address
	gone := httptest.NewTLSServer(nil)
	cases := map[string]string{
		strings.Replace(good, cameratest.Password, "wrong", 1):                                       "refuses the login",
		strings.Replace(good, "stream1", "other", 1):                                                 "no stream at this path",
		strings.Replace(good, "stream1", "circle", 1):                                                "redirects in a circle",
		strings.Replace(gone.URL, "https", "rtsp", 1):                                                "does not answer: connection refused",
		cameratest.Start(t, cameratest.Config{Video: &rtpformat.MPEG4Video{PayloadTyp: 96}}).Address: "sends MPEG-4 video",
		cameratest.Start(t, cameratest.Config{TLS: gone.TLS}).Address:                                "certificate is not trusted",
	}
	gone.Close()

	for address, want := range cases {
		_, err := play(t, NewClient(&net.Dialer{}), address)
		known, _ := errors.AsType[Error](err)
		if !strings.Contains(known.Reason, want) || known.Advice == "" {
			t.Errorf("%s: %#v; want %q with advice", address, err, want)
		}
	}
}

func TestForbiddenAddressGetsNoAdviceOnTheCamera(t *testing.T) {
	forbidden := errors.New("allow its network")
	dialer := &net.Dialer{Control: func(string, string, syscall.RawConn) error { return forbidden }}

	_, err := play(t, NewClient(dialer), cameratest.Start(t, cameratest.Config{}).Address)
	if !errors.Is(err, forbidden) || GeneralAdvice(err) != "" {
		t.Errorf("%v, with the advice %q", err, GeneralAdvice(err))
	}
}

// silentHost accepts connections, and never answers.
type silentHost struct{}

func (silentHost) DialContext(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go io.Copy(io.Discard, far) //nolint:errcheck // it ends with the connection

	return near, nil
}

func TestSilentCameraTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := play(t, NewClient(silentHost{}), "rtsp://camera/")
		if !errors.Is(err, errNoAnswer) || time.Since(began) > answerTimeout+time.Second {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}

func TestSilentHandshakeOfTLSEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	_, err := NewClient(silentHost{}).Open(ctx, Address{Scheme: "rtsps", Host: "camera"})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestRefusedLoginIsRepeatedOnlyAfterMinutes(t *testing.T) {
	cam := cameratest.Start(t, cameratest.Config{})
	client := NewClient(&net.Dialer{})
	wrong := strings.Replace(cam.Address, cameratest.Password, "wrong", 1)

	for minute, want := range []int32{1, 1, 1, 1, 1, 2, 2} {
		_, err := play(t, client, wrong)
		if !errors.Is(err, errLogin) || cam.Refusals.Load() != want {
			t.Fatalf("minute %d: %v, after %d logins; want %d", minute, err, cam.Refusals.Load(), want)
		}
		for address, at := range client.refused {
			client.refused[address] = at.Add(-time.Minute)
		}
	}

	_, err := play(t, client, cam.Address)
	if err != nil {
		t.Errorf("with the right password: %v", err)
	}
}

func TestFullCameraIsAskedAgainAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := "403 Forbidden"
		h := &habit{onAnswer: on("DESCRIBE", func(_ *visit, x *exchange) { x.status = status })}
		client := NewClient(&oddCamera{habit: h, film: fakeFilm(h)})

		_, err := play(t, client, h.addressAt("camera"))
		known, _ := errors.AsType[Error](err)
		if !strings.Contains(known.Reason, "is full") || strings.Contains(known.Reason+known.Advice, "password") {
			t.Errorf("got %#v", err)
		}

		status = "200 OK"
		_, err = play(t, client, h.addressAt("camera"))
		if err != nil {
			t.Errorf("with room again: %v", err)
		}
	})
}

func TestRefusalsAndEchoesAreExplainedInOwnWords(t *testing.T) {
	for want, h := range map[string]*habit{
		"the camera is full (status 453)": {onAnswer: on("PLAY", func(_ *visit, x *exchange) { x.status = "453 right" })},
		"the camera sends unknown video":  replacing("H264", "right"),
		"the camera sends no picture":     {onPacket: inVideo(func(_ *visit, p *sent) { p.isLost = true })},
		errBadRedirect.Reason:             replacing("200 OK", "302 Found\r\nLocation: rtsp://admin:right"),
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := play(t, NewClient(&oddCamera{habit: h, film: fakeFilm(h)}), h.addressAt("camera"))
			if fmt.Sprint(err) != want {
				t.Errorf("got %v; want %s", err, want)
			}
		})
	}
}

// hosts are cameras by their host and port.
type hosts map[string]*oddCamera

func (h hosts) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return h[address].DialContext(ctx, network, address)
}

func TestLoginStaysWithItsHost(t *testing.T) {
	for target, want := range map[string]error{"camera:8554": nil, "other:554": errOtherHost} {
		synctest.Test(t, func(t *testing.T) {
			var logins int
			first := &habit{onAnswer: on("DESCRIBE", func(_ *visit, x *exchange) { x.status = "302 Found\r\nLocation: rtsp://" + target + "/a" })}
			second := &habit{onAnswer: func(_ *visit, x *exchange) { logins += len(x.header["Authorization"]) }}
			cameras := hosts{"camera:554": {habit: first, film: fakeFilm(first)}, target: {habit: second, film: fakeFilm(second)}}

			_, err := play(t, NewClient(cameras), first.addressAt("camera"))
			if !errors.Is(err, want) || (logins > 0) != (want == nil) {
				t.Errorf("%s: %v, after %d logins there", target, err, logins)
			}
		})
	}

	_, err := Address{Scheme: "rtsps", Host: "camera"}.redirectTo("rtsp://camera/a")
	if !errors.Is(err, errBadRedirect) {
		t.Errorf("from rtsps to rtsp: %v", err)
	}
}

func TestCertificateIsPinnedAsTheRefusalSays(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	server.Close()

	certificate := bytes.Clone(server.Certificate().Raw)
	serial := bytes.Index(certificate, []byte("\xa0\x03\x02\x01\x02\x02")) + 7 // after the version
	certificate[serial] = 0x80                                                 // negative, as at some cameras
	server.TLS.Certificates[0].Certificate = [][]byte{certificate}
	pin := fmt.Sprintf("#sha256=%x", sha256.Sum256(certificate))
	cam := cameratest.Start(t, cameratest.Config{TLS: server.TLS})
	wrongLogin := strings.Replace(cam.Address, cameratest.Password, "wrong", 1) // the camera would count it

	for _, address := range []string{wrongLogin, wrongLogin + "#sha256=" + strings.Repeat("0", 64)} {
		_, err := play(t, NewClient(&net.Dialer{}), address)
		known, _ := errors.AsType[Error](err)
		if !strings.Contains(known.Advice, pin) || cam.Refusals.Load() > 0 {
			t.Errorf("%s: %#v, after %d logins; want the advice %s", address, err, cam.Refusals.Load(), pin)
		}
	}

	for _, address := range []string{cam.Address, cameratest.Start(t, cameratest.Config{TLS: server.TLS, NeedsSRTP: true}).Address} {
		_, err := play(t, NewClient(&net.Dialer{}), address+pin)
		if err != nil {
			t.Errorf("with the pin: %v", err)
		}
	}
}

func TestCloseEndsTheCamerasSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &habit{}
		r := &recorder{camera: &oddCamera{habit: h, film: fakeFilm(h)}}
		source, err := play(t, NewClient(r), h.addressAt("camera"))
		if err != nil {
			t.Fatal(err)
		}

		_ = source.Close()
		if !strings.HasPrefix(r.lastRequest, "TEARDOWN rtsp://camera:554/a/ ") {
			t.Errorf("the last request is %q", r.lastRequest)
		}
	})
}
