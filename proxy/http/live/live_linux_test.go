package live_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"srsx/test/kit/httpporttest"
)

func TestMediaThatComesWithTheHeadSharesItsWrite(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "FLV\x01\x05\x00\x00\x00\x09\x00\x00\x00\x00")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	conn, err := net.Dial("tcp", strings.TrimPrefix(p.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	_, _ = io.WriteString(conn, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n") // the read fails too
	if got, readErr := bufio.NewReader(conn).ReadString('\x09'); readErr != nil {
		t.Fatalf("read %q, %v; want the head and the FLV header", got, readErr)
	}
	raw, err := conn.(*net.TCPConn).SyscallConn() //nolint:errcheck // always TCP
	if err != nil {
		t.Fatal(err)
	}
	info := new(unix.TCPInfo)
	_ = raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	if err != nil || info.Data_segs_in != 1 {
		t.Errorf("%d segments with data, %v; want 1", info.Data_segs_in, err)
	}
}
