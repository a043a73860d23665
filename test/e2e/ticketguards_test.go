//go:build full && linux

package e2e

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/proxy/admin/client"
)

type ticketGuard string

const (
	bySignature  ticketGuard = "signed addresses"
	byStreamKeys ticketGuard = "stream keys"
	byHook       ticketGuard = "an on_play hook"
)

var ticketGuards = []ticketGuard{bySignature, byStreamKeys, byHook}

const (
	guardedStream = "room"

	// shortTicketTime is enough to admit the guests on a busy machine.
	shortTicketTime = 10 * time.Second

	annasRuleKey  = "3f9c1d7e5b2a8046"
	bellasRuleKey = "c84a02e6f1d7b953"
	performerKeys = "access:\n  publish: [{match: [live/room], keys: [" + annasRuleKey + ", " + bellasRuleKey + "]}, {allow: all}]\n"
)

// tickets are the credentials for the guarded stream, each as a query with its question mark.
type tickets struct {
	anna  string
	bella string
	valid string // for viewers, all evening

	// issueShort makes the guests' ticket. Call runOut once they are in. It returns a time at which the ticket is void.
	issueShort func() (query string, runOut func() time.Time)
}

// start runs the peers of a venue with this guard.
func (g ticketGuard) start(t *testing.T, v *venue) tickets {
	t.Helper()

	switch g {
	case bySignature:
		return startWithSignatures(t, v)
	case byStreamKeys:
		return startWithStreamKeys(t, v)
	default:
		return startWithHook(t, v)
	}
}

// expiring returns tickets.issueShort for a guard whose tickets expire by the clock.
func expiring(issue func(validFor time.Duration) string) func() (string, func() time.Time) {
	return func() (string, func() time.Time) {
		query := issue(shortTicketTime)
		expiry := time.Now().Add(shortTicketTime + time.Second) // peers count whole seconds

		return query, func() time.Time { return expiry }
	}
}

func startWithSignatures(t *testing.T, v *venue) tickets {
	t.Helper()

	const secret = "9d2f6a0c4e8b13577531b8e4c0a6f2d9"
	v.start(t, performerKeys+"  play: [{match: [live/room], secrets: ["+secret+"]}, {allow: all}]\n")

	sign := func(validFor time.Duration) string {
		expires := time.Now().Add(validFor).Unix()
		mac := hmac.New(sha256.New, []byte(secret))
		_, _ = fmt.Fprintf(mac, "play:%d:/live/%s", expires, guardedStream)

		return fmt.Sprintf("?expires=%d&sign=%x", expires, mac.Sum(nil))
	}

	return tickets{anna: "?key=" + annasRuleKey, bella: "?key=" + bellasRuleKey, valid: sign(time.Hour), issueShort: expiring(sign)}
}

func startWithStreamKeys(t *testing.T, v *venue) tickets {
	t.Helper()

	v.start(t, "")

	create := func(request client.KeyRequest) string {
		request.Stream = "live/" + guardedStream
		status, body := v.peers[encodersPeer].Call(t, http.MethodPost, "/api/v1/keys", request)

		var answer struct{ Data client.CreatedKey }
		if err := json.Unmarshal([]byte(body), &answer); err != nil || answer.Data.Secret == "" {
			t.Fatalf("create a key = %d %s", status, body)
		}

		return "?key=" + answer.Data.Secret
	}
	forViewers := func(validFor time.Duration) string {
		return create(client.KeyRequest{Play: true, For: validFor.String()})
	}

	return tickets{
		anna:       create(client.KeyRequest{}),
		bella:      create(client.KeyRequest{}),
		valid:      forViewers(time.Hour),
		issueShort: expiring(forViewers),
	}
}

func startWithHook(t *testing.T, v *venue) tickets {
	t.Helper()

	var isShortVoid atomic.Bool
	accepts := func(param string) bool {
		if strings.Contains(param, "token=short") {
			return !isShortVoid.Load()
		}

		return strings.Contains(param, "token=valid")
	}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Param string }
		if json.NewDecoder(r.Body).Decode(&call) != nil || !accepts(call.Param) {
			w.WriteHeader(http.StatusForbidden)
			return
		}

		_, _ = io.WriteString(w, "0")
	})}

	listener, err := v.crowd.Listen(t.Context(), "tcp", v.crowd.IP()+":0")
	if err != nil {
		t.Fatal(err)
	}

	go server.Serve(listener) //nolint:errcheck // it ends with the test
	t.Cleanup(func() { _ = server.Close() })

	v.start(t, performerKeys+fmt.Sprintf("hooks: {on_play: [\"http://%s/\"]}\n", listener.Addr()))

	runOut := func() time.Time {
		isShortVoid.Store(true)

		return time.Now()
	}

	return tickets{
		anna:       "?key=" + annasRuleKey,
		bella:      "?key=" + bellasRuleKey,
		valid:      "?token=valid",
		issueShort: func() (string, func() time.Time) { return "?token=short", runOut },
	}
}
