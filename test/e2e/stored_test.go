//go:build full && linux

package e2e

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/cmd/srsx/backend"
	"srsx/fsm"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

var storeWith = flag.String("store-with", "", "absolute path of the binary with which to write the missing files in testdata/stored, and check nothing")

// Each constant is the minor number of the first release that stores something.
const (
	storesMoves   = 2
	storesKeys    = 3 // and the shared configuration, also at a single peer
	storesEdges   = 5 // and added channels
	storesRTSP    = 7
	storesOrigins = 5 // at a single peer

	newestStored = 7
)

// Each file in testdata/stored was written once by a real release, and never changes. For the next release,
// raise newestStored, teach [storage.fill] what is new, and run this test with -store-with.
func TestStoredDataOfEachReleaseOpens(t *testing.T) {
	t.Parallel()

	for release := 1; release <= newestStored; release++ {
		for _, c := range []struct {
			name, backend string
			open          func(*storage, *testing.T) *peertest.Peer
		}{
			{"raft", "raft", (*storage).reopen},
			{"redis", "redis", (*storage).reopen},
			{"memory", "memory", (*storage).reopen},
			{"backup", "raft", (*storage).restore},
		} {
			if c.backend == "memory" && release < storesKeys {
				continue
			}

			t.Run(fmt.Sprintf("0.%d-%s", release, c.name), func(t *testing.T) {
				t.Parallel()

				s := newStorage(t, release, c.backend)
				if *storeWith != "" {
					if _, err := os.Stat(s.archive()); err != nil && c.name == c.backend {
						s.fill(t)
					}
					return
				}

				s.unpack(t)
				p := c.open(s, t)
				s.requireRows(t, p)
				s.requireOrigins(t, p)
				s.requireAdded(t, p)
				s.requireGuards(t, p)
			})
		}
	}
}

// storage is what one release has stored with one backend. Its folder has:
//
//	data/       the data directory; Redis has none, so that its keys are the only source
//	dump.rdb    the keys of Redis
//	backup      from snapshot save
//	notes.json  see storedNotes
type storage struct {
	release int
	backend string
	dir     string
	host    ownLoopback
	origins []*origintest.Origin
	notes   storedNotes

	hasNewLog bool // the peer does not continue the release's log
}

// storedNotes is what the release has answered before it was killed.
type storedNotes struct {
	Origins    map[string]peertest.OriginState
	Placements map[string]peertest.PlacementState

	PublishKey, PlayKey, RevokedKey string
}

// ownLoopback gives the stored addresses to one test alone.
type ownLoopback struct{ *netns.Host }

func (ownLoopback) IP() string { return "127.0.0.1" }

// newStorage starts three origins. They send no heartbeats, so a peer knows them only from its data.
func newStorage(t *testing.T, release int, lb string) *storage {
	t.Helper()

	s := &storage{release: release, backend: lb, dir: t.TempDir(), host: ownLoopback{netns.New(t).Host(t)}}
	for _, n := range []string{"1", "2", "3"} {
		s.origins = append(s.origins, origintest.Start(t, origintest.Config{
			Server: "o" + n, Host: s.host, Ports: [3]string{n + "935", n + "080", n + "985"},
		}))
	}

	return s
}

func (s *storage) archive() string {
	return fmt.Sprintf("testdata/stored/0.%d-%s.zip", s.release, s.backend)
}

func (s *storage) path(name string) string { return filepath.Join(s.dir, name) }

func (s *storage) live(p *peertest.Peer) mediatest.Target {
	return mediatest.Target{Addr: p.RTMP, App: "live", From: s.host}
}

func (s *storage) unpack(t *testing.T) {
	t.Helper()

	files, err := zip.OpenReader(s.archive())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = files.Close() })

	notes, err := fs.ReadFile(files, "notes.json")
	err = errors.Join(err, json.Unmarshal(notes, &s.notes), os.CopyFS(s.dir, files))
	if err != nil {
		t.Fatal(err)
	}
}

func (s *storage) reopen(t *testing.T) *peertest.Peer {
	t.Helper()

	s.hasNewLog = s.backend == "memory"

	return s.start(t, peertest.Binary())
}

func (s *storage) restore(t *testing.T) *peertest.Peer {
	t.Helper()

	s.hasNewLog = true
	if err := os.RemoveAll(s.path("data")); err != nil {
		t.Fatal(err)
	}

	p := s.start(t, peertest.Binary())
	must(t, p, "snapshot", "restore", s.path("backup"))

	return p
}

func (s *storage) start(t *testing.T, binary string) *peertest.Peer {
	t.Helper()

	o := peertest.Options{Binary: binary, Host: s.host, Defaults: true, DataDir: s.path("data"), Flags: []string{"-advertise", "127.0.0.1"}}
	switch s.backend {
	case "raft":
		o.Flags = append(o.Flags, "-bootstrap-expect", "1")
	case "redis":
		peertest.Run(t, peertest.Command{Path: redistest.Binary(t), Args: []string{"--save", ""}, Dir: s.dir, Host: s.host})
		client := s.redis(t)
		waittest.Eventually(t, "Redis answers", func() bool { return client.Ping(t.Context()).Err() == nil })

		o.DataDir = ""
		o.Flags = append(o.Flags, "-lb", "redis", "-redis-url", "redis://"+client.Options().Addr)
	}

	return peertest.Start(t, o)
}

func (s *storage) redis(t *testing.T) *redis.Client {
	t.Helper()

	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", Dialer: s.host.DialContext})
	t.Cleanup(func() { _ = client.Close() })

	return client
}

// requireRows looks for each row of the release's backup, such as the fleet's identity, the shows and the records of HLS.
func (s *storage) requireRows(t *testing.T, p *peertest.Peer) {
	t.Helper()

	backup, err := os.ReadFile(s.path("backup"))
	if err != nil {
		t.Fatal(err)
	}

	_, today := p.Call(t, http.MethodGet, "/api/v1/snapshot", nil)
	rows := tablesOf(t, today)

	for row := range withoutOutdated(tablesOf(t, string(backup))).All() {
		if s.hasNewLog && backend.Schema().IsLocal(row.Table) {
			continue
		}

		if rows.LastRevision(row.Table, row.Key) < row.Revision {
			t.Errorf("table %s has lost the row %q", row.Table, row.Key)
		}
	}
}

func tablesOf(t *testing.T, snapshot string) fsm.Tables {
	t.Helper()

	state, err := fsm.Restore(strings.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}

	return state.Tables()
}

// withoutOutdated leaves out the rows that a peer removes because of their age.
func withoutOutdated(tables fsm.Tables) fsm.Tables {
	var outdated []fsm.Item
	for _, table := range backend.Schema() {
		if table.Compact != nil {
			_, needless := table.Compact(tables, time.Now())
			outdated = append(outdated, slices.Concat(needless...)...)
		}

		if table.Expiry == nil {
			continue
		}

		for row := range tables.Rows(table.Name) {
			if at, dependents := table.Expiry(row); !at.IsZero() && at.Before(time.Now()) {
				outdated = append(append(outdated, row), dependents...)
			}
		}
	}

	rest := tables.Copy()
	for _, row := range outdated {
		row.Revision = math.MaxUint64
		rest.Remove(row)
	}

	return rest
}

func (s *storage) requireOrigins(t *testing.T, p *peertest.Peer) {
	t.Helper()

	if s.backend == "memory" && s.release < storesOrigins {
		s.register(t, p)
		return
	}

	origins := p.Origins(t)
	for id, was := range s.notes.Origins {
		if now := origins[id]; now.Weight != was.Weight || (now.State == "draining") != (was.State == "draining") {
			t.Errorf("%s = %+v; want %+v", id, now, was)
		}

		for protocol, addresses := range was.Endpoints {
			if now := origins[id].Endpoints[protocol]; !slices.Equal(now, addresses) {
				t.Errorf("%s of %s = %v; want %v", protocol, id, now, addresses)
			}
		}
	}

	placements := p.Placements(t)
	for name, was := range s.notes.Placements {
		if now := placements[name]; now.Origin != was.Origin || now.Epoch != was.Epoch {
			t.Errorf("%s = %+v; want %+v", name, now, was)
		}
	}
}

func (s *storage) requireGuards(t *testing.T, p *peertest.Peer) {
	t.Helper()

	if err := publishOnce(t, s.live(p), "new"); err != nil {
		t.Errorf("publish an open stream: %v", err)
	}

	if s.release < storesKeys {
		return
	}

	for _, name := range []string{"cam", "cam?key=" + s.notes.RevokedKey, "cam?key=" + s.notes.PlayKey} {
		if err := publishOnce(t, s.live(p), name); !isRefusal(err) {
			t.Errorf("publish %s = %v; want a refusal", name, err)
		}
	}

	paid := s.live(p)
	paid.App = "paid"
	awaitPublishing(t, []*encoder{startEncoder(t, s.live(p), "cam?key="+s.notes.PublishKey), startEncoder(t, paid, "cam")})

	for key, of := range map[string]mediatest.Target{s.notes.PlayKey: s.live(p), paidKey: paid} {
		stranger, err := mediatest.Dial(t.Context(), of)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stranger.Close)

		if err := stranger.Play("cam"); !isRefusal(err) {
			t.Errorf("play %s/cam without a key = %v; want a refusal", of.App, err)
		}

		requireNoLoss(t, startViewing(t, "", 1, func(ctx context.Context, v *viewer, _ string) { v.run(ctx, of, "cam?key="+key) }), 1)
	}
}

func isRefusal(err error) bool { return err != nil && strings.Contains(err.Error(), "not allowed") }

func (s *storage) requireAdded(t *testing.T, p *peertest.Peer) {
	t.Helper()

	if s.release < storesEdges {
		return
	}

	for kind, name := range map[string]string{"edge": "paris", "channel": "cams/door"} {
		if list := must(t, p, kind, "list"); !strings.Contains(list, name) {
			t.Errorf("%s list lacks %s:\n%s", kind, name, list)
		}
	}
}
