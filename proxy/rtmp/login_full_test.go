//go:build full

package rtmp_test

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/origintest"
)

// startGate starts a server that refuses each connect with the description that verdict gives for its app.
func startGate(t *testing.T, verdict func(app string) string) (addr string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })

	go func() {
		for conn, acceptErr := ln.Accept(); acceptErr == nil; conn, acceptErr = ln.Accept() {
			refuseConnect(rtmpwire.NewConn(conn, testTimeout), verdict)
		}
	}()
	return ln.Addr().String()
}

func refuseConnect(conn *rtmpwire.Conn, verdict func(app string) string) {
	defer func() { _ = conn.Close() }()
	if rtmpwire.Accept(conn) != nil {
		return
	}

	for m, err := conn.ReadMessage(); err == nil; m, err = conn.ReadMessage() {
		command, _ := rtmpwire.ParseCommand(m)
		if object, ok := command.Object.(rtmpwire.Object); ok {
			info := rtmpwire.StatusInfo("error", "NetConnection.Connect.Rejected", verdict(object.Text("app")))
			conn.QueueCommand(rtmpwire.Command{Name: "_error", Transaction: command.Transaction, Args: []any{info}})
			_ = conn.Flush()
		}
	}
}

// askForLogin is the verdict of a server that knows ann with the password "secret". It says "welcome" and
// repeats the response if that is right.
func askForLogin(scheme, challenge string) func(app string) string {
	inHex := func(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }
	inBase64 := func(text string) string { return base64.StdEncoding.EncodeToString(new(md5.Sum([]byte(text)))[:]) }

	return func(app string) string {
		got := make(map[string]string)
		for pair := range strings.SplitSeq(strings.TrimPrefix(app, "live?"), "&") {
			name, value, _ := strings.Cut(pair, "=")
			got[name] = value
		}

		want := inBase64(inBase64("anns+/=secret") + "n+/=" + got["challenge"])
		if scheme == "llnw" {
			want = inHex(inHex("ann:live:secret") + ":n+/=:" + got["nc"] + ":" + got["cnonce"] + ":auth:" + inHex("publish:/live/_definst_"))
		}

		switch {
		case got["authmod"] != scheme || got["user"] != "ann":
			return "[ AccessManager.Reject ] : [ code=403 need auth; authmod=" + scheme + " ] : "
		case got["response"] == "":
			return "[ authmod=" + scheme + " ] : ?reason=needauth&user=ann&" + challenge
		case got["response"] != want || strings.Contains(challenge, "opaque") != (got["opaque"] == "n+/="):
			return "[ authmod=" + scheme + " ] : ?reason=authfailed"
		default:
			return "welcome " + want
		}
	}
}

func TestRemoteLogsInAsFFmpegDoes(t *testing.T) {
	for challenge, scheme := range map[string]string{
		"salt=s+/=&challenge=n+/=":              "adobe",
		"salt=s+/=&challenge=other&opaque=n+/=": "adobe",
		"nonce=n+/=":                            "llnw",
	} {
		gate := startGate(t, askForLogin(scheme, challenge))
		output, _ := exec.CommandContext(t.Context(), "ffmpeg", "-nostdin", "-v", "error", "-i", "rtmp://ann:secret@"+gate+"/live/cam").CombinedOutput()
		if !strings.Contains(string(output), "welcome") {
			t.Fatalf("%s: ffmpeg cannot log in: %s", challenge, output)
		}

		front := origintest.Start(t, origintest.Config{Script: origintest.Script{RefuseConnect: redirectStatus("rtmp://cdn/live")}})
		remote := remoteAt(map[string]string{"cdn:1935": gate, "front:1935": front.RTMP()})
		for server, want := range map[string]string{
			"ann:secret@cdn":   "welcome ***",
			"ann:s%65cret@cdn": "welcome ***",
			"ann:secret@front": "welcome ***",
			"ann:wrong@cdn":    "refuses the user or the password",
			"bob:secret@cdn":   "refuses the user or the password",
			"cdn":              "asks for a login",
		} {
			_, publishErr := remote.Publish(t.Context(), "rtmp://"+server+"/live/cam")
			_, playErr := remote.Play(t.Context(), "rtmp://"+server+"/live/cam")
			if strings.Count(fmt.Sprint(publishErr, playErr), want) != 2 {
				t.Errorf("%s at %s: %v, and %v; want %q twice", challenge, server, publishErr, playErr, want)
			}
		}
	}
}
