//go:build full

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/fsm"
	"srsx/test/kit/redistest"
)

// eachCommand visits the commands that have no subcommands, in the order of the help.
func eachCommand(path string, commands []*cli.Command, visit func(path string, c *cli.Command)) {
	for _, c := range commands {
		if len(c.Subcommands) == 0 && !c.Hidden {
			visit(path+c.Name, c)
		}
		eachCommand(path+c.Name+" ", c.Subcommands, visit)
	}
}

// agreeablePeer accepts every request. It sends one event, and calls stop when the client reconnects.
func agreeablePeer(stop func()) *httptest.Server {
	// Each is named as the argument that selects it.
	const items = `"members":[{"name":"NODE"}],"peers":[{"name":"NODE"}],"edges":[{"name":"EDGE"}],"sessions":[{"id":"ID"}],` +
		`"keys":[{"fingerprint":"FINGERPRINT"}]`

	var sent atomic.Bool
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch route := r.Method + " " + r.URL.Path; {
		case route == "GET /api/v1/snapshot":
			_, _ = fsm.NewState().Snapshot().WriteTo(w)
		case route != "GET /api/v1/events":
			_, _ = io.WriteString(w, `{"code":0,"data":{"findings":[],"freshness":{"stale":true},`+items+"}}\n")
		case sent.Swap(true):
			stop()
		default:
			_, _ = io.WriteString(w, ": live\n\ndata: {}\n\n")
		}
	}))
}

func TestEveryCommandPrintsJSON(t *testing.T) {
	host, port, _ := net.SplitHostPort(redistest.Start(t).Addr)
	t.Chdir(t.TempDir())
	if err := os.WriteFile("srs.conf", []byte("listen 1935;\nvhost __defaultVhost__ {}\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	arguments := map[string]string{
		"channel inspect": "live/a", "channel switch": "live/a auto", "channel add": "live/a in/a -no-try", "channel remove": "live/a",
		"agent": "-check", "origin drain": "a -wait", "origin weight": "a 1", "placement move": "live/a -to a", "monitor": "-count 1",
		"tls cert create": "-node a", "tls inspect": "a.pem", "completion": "bash", "tls list": ".", "snapshot list": ".",
		"config apply": os.DevNull, "config diff": os.DevNull, "config show": "1", "config rollback": "1", "adopt": "srs.conf",
		"migrate": "-from redis -to raft -once -redis-host " + host + " -redis-port " + port,
	}
	eachCommand("", command.NewApp(command.Process{}, commands(command.Process{})).Commands, func(path string, c *cli.Command) {
		if path == "demo" { // it needs the real binary, so its own package checks its JSON
			return
		}

		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		peer := agreeablePeer(stop)
		defer peer.Close()
		line := path + " -format json " + cmp.Or(arguments[path], strings.ReplaceAll(c.ArgsUsage, "STREAM", "live/a"))
		code, out, errs := runLine(ctx, map[string]string{"SRSX_ADDR": peer.URL}, strings.Fields(line)...)
		notJSON := func(text string) bool { return text != "" && !json.Valid([]byte(text)) }
		if code != command.ExitOK || out == "" || slices.ContainsFunc(strings.Split(out, "\n"), notJSON) {
			t.Errorf("%s = %d, %q, %q; want JSON", line, code, out, errs)
		}
	})
}
