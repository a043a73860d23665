package reconfig

import (
	"context"
	"log/slog"
	"testing"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/session/sessions"
)

const closed = "access: {play: [{allow: none}]}"

func newStore(t *testing.T) lb.Store {
	t.Helper()
	b := local.New(local.Config{})
	t.Cleanup(func() { _ = b.Close() })
	return b.Store()
}

func start(t *testing.T, store lb.Store, g *group.Group) *Manager {
	t.Helper()
	own, err := config.Source{Env: func(string) (string, bool) { return "", false }}.Load()
	if err != nil {
		t.Fatal(err)
	}
	m := New(Config{
		Node: "new", Started: own, Store: store, Group: g, Log: slog.New(slog.DiscardHandler),
		Enforce: func(_, _ *config.Config) {}, SyncOrigins: func(context.Context) error { return nil },
		Sessions: func() []sessions.Info { return nil },
	})
	m.Start(t.Context())
	m.CaughtUp(t.Context())
	return m
}

// A later release may apply a section that this one lacks, while this peer is down.
func TestVersionThatCannotBeEnforcedRefusesClients(t *testing.T) {
	store := newStore(t)
	later := version{Number: 1, text: closed + "\nsection_of_a_later_release: []"}
	if err := store.WriteItems(t.Context(), writesOf(store.Tables(), version{}, later)...); err != nil {
		t.Fatal(err)
	}
	m := start(t, store, group.New("new", "new"))
	if err := m.Await(t.Context()); err == nil || proxy.RefusalOf(err).Reason != "peer has no configuration" {
		t.Errorf("Await = %v; want a refusal without details", err)
	}
	if _, err := m.Apply(t.Context(), client.ConfigRequest{Text: closed, Base: new(1)}, "test"); err != nil || m.Held() != nil {
		t.Errorf("a valid version does not end the refusal: %v, %v", err, m.Held())
	}
}
