//go:build full && linux

package e2e

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// fill lets the binary of -store-with store all that it can. It kills the peer while the streams are live.
func (s *storage) fill(t *testing.T) {
	t.Helper()

	p := s.start(t, *storeWith)
	s.register(t, p)
	s.command(t, "origin", "weight", "o1", "7")
	if s.backend != "memory" { // a single peer stores no drained origin
		s.command(t, "origin", "drain", "o3")
	}

	cam := "cam"
	if s.release >= storesKeys {
		s.command(t, "config", "apply", yamlFile(t, paidRules))

		var revoked string
		_, s.notes.PublishKey = s.createKey(t)
		_, s.notes.PlayKey = s.createKey(t, "-play")
		revoked, s.notes.RevokedKey = s.createKey(t)
		s.command(t, "key", "revoke", revoked)
		cam += "?key=" + s.notes.PublishKey
	}

	if s.release >= storesEdges {
		s.command(t, "edge", "add", "paris", "-public-host", "127.0.0.1")
		s.command(t, "channel", "add", "cams/door", "live/door", "-on-demand", "-no-try")
	}

	awaitPublishing(t, []*encoder{startEncoder(t, s.live(p), cam), startEncoder(t, s.live(p), "open")})
	if s.release >= storesMoves {
		s.moveWatched(t, p)
	}

	s.notes.Origins = p.Origins(t)
	if s.backend != "memory" { // a single peer stores none
		s.notes.Placements = p.Placements(t)
	}

	s.command(t, "snapshot", "save", s.path("backup"))
	p.Kill()

	if s.backend == "redis" {
		s.dumpRedis(t)
	}

	s.pack(t)
}

// command runs the release's own client.
func (s *storage) command(t *testing.T, args ...string) string {
	t.Helper()

	c := peertest.Run(t, peertest.Command{Path: *storeWith, Args: args, Host: s.host})
	if code := c.Code(t, time.Minute); code != 0 {
		t.Fatalf("srsx %s = %d %s", strings.Join(args, " "), code, c.Output())
	}

	return c.Output()
}

func (s *storage) register(t *testing.T, p *peertest.Peer) {
	t.Helper()

	for _, o := range s.origins {
		beat := o.Heartbeat()
		if s.release >= storesRTSP {
			beat["rtsp"] = []string{"8554"}
		}

		waittest.Eventually(t, o.Server()+" is registered", func() bool {
			status, _ := p.Call(t, http.MethodPost, "/api/v1/srs/register", beat)
			return status == http.StatusOK
		})
	}

	p.AwaitOrigins(t, len(s.origins))
}

func (s *storage) createKey(t *testing.T, flags ...string) (id, secret string) {
	t.Helper()

	var created struct{ Data struct{ ID, Secret string } }
	output := s.command(t, append([]string{"key", "create", "live/cam", "-format", "json"}, flags...)...)
	if err := json.NewDecoder(strings.NewReader(output)).Decode(&created); err != nil {
		t.Fatalf("%v in %s", err, output)
	}

	return created.Data.ID, created.Data.Secret
}

// moveWatched moves live/open under a viewer of HLS.
func (s *storage) moveWatched(t *testing.T, p *peertest.Peer) {
	t.Helper()

	client := http.Client{Transport: &http.Transport{DialContext: s.host.DialContext, DisableKeepAlives: true}}
	load := func(path string) []byte {
		response, err := client.Get("http://" + p.HTTP + path)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()

		body, _ := io.ReadAll(response.Body) // the caller waits for a whole playlist

		return body
	}

	var playlist string
	waittest.Eventually(t, "the stream has segments", func() bool {
		playlist = lastSegment(load("/live/open.m3u8"))
		return strings.HasPrefix(playlist, "/") && bytes.Contains(load(playlist), []byte("#EXTINF"))
	})

	other := "o1"
	if p.Placements(t)["live/open"].Origin == other {
		other = "o2"
	}
	s.command(t, "placement", "move", "live/open", "-to", other)

	waittest.Eventually(t, "the viewer has moved", func() bool {
		return p.Placements(t)["live/open"].Origin == other && bytes.Contains(load(playlist), []byte("#EXT-X-DISCONTINUITY"))
	})
}

// dumpRedis saves the keys. Only the leases keep their expiry, so that the dump opens after years.
func (s *storage) dumpRedis(t *testing.T) {
	t.Helper()

	const script = `for _, key in ipairs(redis.call('KEYS', '*')) do
		if redis.call('TTL', key) > 3600 then redis.call('PERSIST', key) end
	end
	return 0`

	client := s.redis(t)
	if err := errors.Join(client.Eval(t.Context(), script, nil).Err(), client.Save(t.Context()).Err()); err != nil {
		t.Fatal(err)
	}
}

func (s *storage) pack(t *testing.T) {
	t.Helper()

	removeSocket := func(path string, file fs.DirEntry, err error) error {
		if err == nil && file.Type() == fs.ModeSocket {
			return os.Remove(path)
		}

		return err
	}

	var archive bytes.Buffer
	files := zip.NewWriter(&archive)

	notes, err := json.MarshalIndent(s.notes, "", "  ")
	err = errors.Join(err, os.WriteFile(s.path("notes.json"), notes, 0o600), filepath.WalkDir(s.dir, removeSocket),
		files.AddFS(os.DirFS(s.dir)), files.Close())
	if err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(s.archive(), archive.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}
