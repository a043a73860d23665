package camera

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format"

	"srsx/test/cameratest"
)

func play(t *testing.T, client *Client, address string) (*Source, error) {
	t.Helper()

	u, err := url.Parse(address)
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
		strings.Replace(good, cameratest.Password, "wrong", 1):                                    "refuses the login",
		strings.Replace(good, "stream1", "other", 1):                                              "no stream at this path",
		strings.Replace(good, "stream1", "circle", 1):                                             "redirects in a circle",
		strings.Replace(gone.URL, "https", "rtsp", 1):                                             "does not answer: connection refused",
		cameratest.Start(t, cameratest.Config{Video: &format.MPEG4Video{PayloadTyp: 96}}).Address: "sends MPEG-4 video",
		cameratest.Start(t, cameratest.Config{TLS: gone.TLS}).Address:                             "certificate is not trusted",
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
		if !errors.Is(err, errNoAnswer) || time.Since(began) > 10*time.Second {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}

func TestSilentHandshakeOfTLSEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	_, err := NewClient(silentHost{}).Open(ctx, &url.URL{Scheme: "rtsps", Host: "camera"})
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
		client.refused[wrong] = client.refused[wrong].Add(-time.Minute)
	}

	_, err := play(t, client, cam.Address)
	if err != nil {
		t.Errorf("with the right password: %v", err)
	}
}
