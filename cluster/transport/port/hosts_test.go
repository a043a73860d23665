package port_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"uuid"

	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
	"srsx/test/kit/waittest"
)

// onlyMember refuses every caller that does not prove to be one member.
func onlyMember(id string) func(*port.Config) {
	return func(c *port.Config) {
		c.Admits = func(_ context.Context, _ netip.Addr, member string) bool { return member == id }
	}
}

func TestUnknownHostLearnsNothingAtAnyService(t *testing.T) {
	t.Parallel()

	cluster := uuid.New().String()
	member := start(t, "member", withCluster("test", cluster))
	acceptor := start(t, "acceptor", withCluster("test", cluster), onlyMember(member.id))
	acceptor.Raft()

	sameID := func(c *port.Config) { c.NodeID = member.id } // node ids are no secret
	for _, stranger := range []*peer{start(t, "new", sameID), start(t, "foreign", sameID, withCluster("test", uuid.New().String()))} {
		for _, kind := range []port.Kind{port.KindRaft, port.KindRPC, port.KindLiveness} {
			_, err := stranger.Dial(t.Context(), kind, acceptor.target())
			if !errors.Is(err, port.ErrUnknownHost) || strings.Contains(err.Error(), cluster) {
				t.Errorf("kind %d: %v; want ErrUnknownHost, without the cluster's id", kind, err)
			}
		}
	}

	requireEcho(t, dial(t, member, port.KindRPC, acceptor.target()), "a member")
}

func TestKeyAdmitsAnUnknownHost(t *testing.T) {
	t.Parallel()

	key := keyring.Generate()
	acceptor := start(t, "acceptor", withKeys(ring(t, key)), onlyMember("nobody"))
	requireEcho(t, dial(t, start(t, "new", withKeys(ring(t, key))), port.KindRPC, acceptor.target()), "with the key")
}

func TestNewcomerHearsOfAClusterFromAnUnknownHost(t *testing.T) {
	t.Parallel()

	newcomer := start(t, "new", onlyMember("nobody"))
	member := start(t, "member", withCluster("test", uuid.New().String()))
	if _, err := member.Dial(t.Context(), port.KindLiveness, newcomer.target()); !errors.Is(err, port.ErrUnknownHost) {
		t.Fatalf("Dial = %v; want ErrUnknownHost", err)
	}

	waittest.Eventually(t, "the newcomer knows the caller", func() bool {
		name, _, ok := newcomer.Caller()
		return ok && name == "member"
	})
}
