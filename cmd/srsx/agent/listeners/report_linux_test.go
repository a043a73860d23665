package listeners

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"srsx/proxy/transport/datagram"
)

func TestSmallSocketBuffersLogAWarning(t *testing.T) {
	t.Parallel()
	socket, err := datagram.Listen(t.Context(), "127.0.0.1:0", "srt")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	var log bytes.Buffer
	set := &Set{config: Config{Log: slog.New(slog.NewTextHandler(&log, nil))}, udp: map[string]*datagram.Socket{"srt": socket}}
	var refused error
	err = socket.Control(func(fd uintptr) {
		refused = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 200_000)
	})
	err = errors.Join(err, refused)
	if err != nil {
		t.Fatal(err)
	}

	set.warnSmallBuffers(t.Context())
	if got := log.String(); !strings.Contains(got, "in=200000") || !strings.Contains(got, "sysctl -w net.core.rmem_max=4194304") {
		t.Errorf("the log is %q; want the size, and what to set", got)
	}
}
