package shared_test

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/itemfile"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/shared"
	"srsx/proxy/gate/streamkey"
)

// site is a log in memory that stands for one of any backend.
type site struct {
	config shared.Config

	mu     sync.Mutex
	state  *fsm.State
	stores map[*shared.Store]bool
}

func newSite(backend shared.Backend, address string) *site {
	config := shared.Config{Schema: streamkey.Tables(), Backend: backend, Cluster: "srsx", Address: address}

	return &site{config: config, state: fsm.NewState(), stores: make(map[*shared.Store]bool)}
}

func (s *site) Propose(_ context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	results := s.state.Apply(s.state.Index()+1, time.Now(), commands...)
	for store := range s.stores {
		store.Applied(s.state, time.Now(), results)
	}

	return results, nil
}

func (*site) Now() time.Time  { return time.Now() }
func (*site) Decisive() error { return nil }

// flushed returns an empty log at the same address.
func (s *site) flushed() *site { return newSite(s.config.Backend, s.config.Address) }

func (s *site) backup() *fsm.State {
	s.mu.Lock()
	defer s.mu.Unlock()

	backup := fsm.NewState()
	backup.SetTables(s.state.Tables())

	return backup
}

var errFull = errors.New("no space left")

type disk struct {
	*itemfile.Disk

	isFull atomic.Bool
}

func (d *disk) Append(changed []fsm.Item, all fsm.Tables) error {
	if d.isFull.Load() {
		return errFull
	}

	return d.Disk.Append(changed, all)
}

func (d *disk) Rewrite(all fsm.Tables) error {
	if d.isFull.Load() {
		return errFull
	}

	return d.Disk.Rewrite(all)
}

type peer struct {
	*shared.Store

	t      *testing.T
	site   *site
	disk   *disk
	keys   *streamkey.Issuer
	joined error
	stop   func()
}

func (s *site) newPeer(t *testing.T) *peer {
	t.Helper()

	return s.start(t, filepath.Join(t.TempDir(), "shared-state"))
}

// start runs a peer with the file at path. The first one founds the log.
func (s *site) start(t *testing.T, path string) *peer {
	t.Helper()

	p := &peer{t: t, site: s, disk: &disk{Disk: itemfile.NewDisk(path)}}
	store, err := shared.Open(s.config, p.disk)
	must(t, err)
	p.Store = store
	p.keys = streamkey.NewIssuer(store)

	s.follow(store)

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	store.Attach(s)
	running.Go(func() { store.Run(ctx, func() bool { return true }) })
	p.stop = func() {
		cancel()
		running.Wait()
		_ = store.Close()
	}
	t.Cleanup(p.stop)

	time.Sleep(time.Second)
	_, _ = s.Propose(ctx, fsm.Found{ID: rand.Text()})
	p.joined = store.Join(ctx)
	time.Sleep(time.Second)

	return p
}

// follow gives a store the state and all later entries.
func (s *site) follow(store *shared.Store) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.stores[store] = true
	store.Restored(s.state)
}

func (p *peer) moveTo(s *site) *peer {
	p.stop()
	return s.start(p.t, p.disk.Path())
}

// downgrade stops the peer, and leaves its files as a release without identities writes them.
func (p *peer) downgrade() {
	p.stop()

	items, owner, err := itemfile.Read(p.disk.Path())
	must(p.t, err)
	disk := itemfile.NewDisk(p.disk.Path())
	disk.Label(owner, "")
	must(p.t, disk.Rewrite(withoutIdentity(items)))
	must(p.t, os.Remove(p.disk.Path()+".address"))
}

func withoutIdentity(items fsm.Tables) fsm.Tables {
	older := items.Copy()
	for home := range items.Rows("fleet") {
		older.Remove(home)
	}

	return older
}

func stream(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

func (p *peer) create(name string) (id string) {
	defer time.Sleep(time.Second)
	return p.createUntil(name, time.Time{})
}

func (p *peer) createUntil(name string, expires time.Time) (id string) {
	key, _, _, err := p.keys.Create(p.t.Context(), streamkey.Key{Stream: stream(name), Expires: expires})
	must(p.t, err)

	return key.ID
}

func (p *peer) revoke(id string) {
	_, err := p.keys.Revoke(p.t.Context(), id)
	must(p.t, err)
}

func (p *peer) accepts(id string) bool {
	key, err := p.keys.Get(id)
	return err == nil && !key.IsExpired()
}

func (p *peer) restore(backup *fsm.State) error {
	items, err := p.ItemsOf(p.t.Context(), backup)
	if err == nil {
		p.merge(items)
	}

	return err
}

func (p *peer) merge(items fsm.Tables) {
	_, _ = p.site.Propose(p.t.Context(), p.Tables().MergeCommands(items)...)
	time.Sleep(time.Second)
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}
