package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// Across a hot restart the client gets each event once, including those between its connections.
func TestEventsContinueAfterHotRestart(t *testing.T) {
	t.Parallel()
	former := start(t, nil)
	next := start(t, nil)
	former.runInBackground(t)
	next.runInBackground(t)
	var serving atomic.Pointer[api]
	serving.Store(&former)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serving.Load().ServeHTTP(w, r) }))
	defer server.Close()
	var mu sync.Mutex
	var up []string // guarded by mu; in the order of their events
	follow := func(event []byte) error {
		var e struct{ Kind, Origin string }
		err := json.Unmarshal(event, &e)
		if e.Kind == "origin-up" { // skip leader events
			mu.Lock()
			defer mu.Unlock()
			up = append(up, e.Origin)
		}
		return err
	}
	knows := func(id string) bool {
		mu.Lock()
		defer mu.Unlock()
		return slices.Contains(up, id)
	}
	register := func(at api, id string) {
		at.call("POST", "/api/v1/srs/register", heartbeat(id, "1", "10.0.0.5", "1935"), "10.0.0.5")
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- client.New(server.URL, "", nil).Events(ctx, follow) }()
	n := 0
	waittest.Eventually(t, "the client has subscribed", func() bool {
		n++
		register(former, fmt.Sprint("early-", n))
		return knows(fmt.Sprint("early-", n-1))
	})
	register(former, "last")
	waittest.Eventually(t, "the last one", func() bool { return knows("last") })
	serving.Store(&next)
	register(next, "between")
	former.CloseEventStreams()
	register(next, "after")
	waittest.Eventually(t, "those of the next process", func() bool { return knows("after") })
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Events = %v; want nil after the end of ctx", err)
	}
	if got := up[slices.Index(up, "last")+1:]; !slices.Equal(got, []string{"between", "after"}) {
		t.Errorf("after the last one came %q; want each of the next process once", got)
	}
}

// A load balancer without a live peer may answer like this.
func TestStreamOfEventsThatNeverBeginsIsAnError(t *testing.T) {
	t.Parallel()
	asked := 0
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), proxytest.Timeout)
	defer cancel()
	err := client.New(server.URL, "", nil).Events(ctx, func([]byte) error { return nil })
	if !errors.Is(err, io.ErrUnexpectedEOF) || asked != 1 {
		t.Errorf("Events = %v after %d requests; want an error after one", err, asked)
	}
}

// A peer refuses a wrong token or size while the client still sends. The client must report that
// refusal, and not the reset of the connection that follows it.
func TestRefusalOfALargeBodyArrives(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "wrong token", http.StatusUnauthorized)
	}))
	server.Listener = patientListener{server.Listener}
	server.Start()
	defer server.Close()

	api := client.New(server.URL, "", nil)
	file := make([]byte, 16<<20)

	for range 50 {
		_, err := api.Call(t.Context(), http.MethodPut, "/", bytes.NewReader(file))
		if refusal, ok := errors.AsType[*client.CallError](err); !ok || refusal.Status != http.StatusUnauthorized {
			t.Fatalf("Call = %v; want the refusal with 401", err)
		}
	}
}

// patientListener accepts connections that wait for the client after a half-close. net/http waits only
// half a second, which a stall of the machine can exceed.
type patientListener struct{ net.Listener }

func (l patientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()

	return patientConn{conn}, err
}

type patientConn struct{ net.Conn }

func (c patientConn) CloseWrite() error {
	_, err := io.Copy(io.Discard, c)

	return err
}
