package gossip_test

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/membership/gossip"
	"srsx/test/kit/waittest"
)

func TestTwoClustersThatMeetDoNotMerge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a1 := lan.start(t, "a1", inCluster(clusterA))
		a2 := lan.start(t, "a2", inCluster(clusterA))
		b1 := lan.start(t, "b1", inCluster(clusterB))
		b2 := lan.start(t, "b2", inCluster(clusterB))
		a2.joins(t, a1)
		b2.joins(t, b1)
		requireRefusal(t, b1, []string{a1.Addr().String()}, "another cluster")
		// A newcomer stays with the first cluster and does not bridge it to the second.
		n := lan.start(t, "n")
		n.joins(t, a1)
		requireRefusal(t, n, []string{b2.Addr().String()}, clusterB)
		if why := n.Why(); !strings.Contains(why, clusterB) {
			t.Errorf("Why of the newcomer = %q; want it to name the other cluster", why)
		}
		never(t, time.Second, "a peer of one cluster lists one of the other", func() bool {
			for _, p := range []*peer{a1, a2, n} {
				for _, outsider := range []string{"b1", "b2"} {
					if _, known := p.member(outsider); known {
						return true
					}
				}
			}
			for _, p := range []*peer{b1, b2} {
				for _, outsider := range []string{"a1", "a2"} {
					if _, known := p.member(outsider); known {
						return true
					}
				}
			}
			return false
		})
	})
}

func TestNewcomerThatJoinsAnotherClusterIsDisowned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a", inCluster(clusterA))
		n := lan.start(t, "n")
		n.joins(t, a)
		waittest.Eventually(t, "a sees the newcomer", func() bool { return a.sees("n", gossip.Alive) })
		if err := n.UpdateMeta(func(m *gossip.Meta) { m.Cluster = clusterB }); err != nil {
			t.Fatal(err)
		}
		waittest.Eventually(t, "a no longer lists it", func() bool { _, known := a.member("n"); return !known })
		waittest.Eventually(t, "a signals that it is lost", func() bool {
			return len(a.lastView()) == 1
		})
	})
}

func TestWrongLabelOrKeyIsRefused(t *testing.T) {
	t.Parallel()
	key := func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) }
	secret := start(t, "secret", key)
	plain := start(t, "plain")
	for name, change := range map[string]func(*gossip.Config){
		"other name": func(c *gossip.Config) { c.Label = "other" },
		"other key":  func(c *gossip.Config) { c.Keyring = newKeyring(t, 2) },
		"no key":     func(*gossip.Config) {},
	} {
		outsider := start(t, strings.ReplaceAll(name, " ", "-"), change)
		for _, p := range []*peer{secret, plain} {
			if name == "no key" && p == plain {
				continue
			}
			if err := joinWithin(t, outsider, 300*time.Millisecond, p.Addr().String()); err == nil {
				t.Errorf("%s: Join of %s = nil; want an error", name, p.cfg.Meta.Name)
			}
			if got := len(p.Members()); got != 1 {
				t.Errorf("%s: %s has %d members; want itself alone", name, p.cfg.Meta.Name, got)
			}
		}
	}
	friend := start(t, "friend", key)
	friend.joins(t, secret)
	waittest.Eventually(t, "peers with one key meet", func() bool { return secret.sees("friend", gossip.Alive) })
}

func TestRefusalNamesTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		secret := lan.start(t, "secret", func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) })
		other := lan.start(t, "other", func(c *gossip.Config) { c.Keyring = newKeyring(t, 2) })
		plain := lan.start(t, "plain")

		requireRefusal(t, plain, []string{secret.Addr().String()}, "needs its key in -encrypt")
		requireRefusal(t, other, []string{secret.Addr().String()}, "is not the cluster's key")
		requireRefusal(t, other, []string{plain.Addr().String()}, "runs without -encrypt")
	})
}

func TestKeyRotation(t *testing.T) {
	t.Parallel()
	a := start(t, "a", func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) })
	b := start(t, "b", func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) })
	b.joins(t, a)
	next := newKeyring(t, 2).GetPrimaryKey()
	for _, step := range []func(*memberlist.Keyring) error{
		func(r *memberlist.Keyring) error { return r.AddKey(next) },
		func(r *memberlist.Keyring) error { return r.UseKey(next) },
		func(r *memberlist.Keyring) error { return r.RemoveKey(newKeyring(t, 1).GetPrimaryKey()) },
	} {
		for _, p := range []*peer{a, b} {
			if err := step(p.cfg.Keyring); err != nil {
				t.Fatal(err)
			}
		}
	}
	c := start(t, "c", func(c *gossip.Config) { c.Keyring = newKeyring(t, 2) })
	c.joins(t, a)
	waittest.Eventually(t, "b sees a peer with only the new key", func() bool { return b.sees("c", gossip.Alive) })
}

func TestFirstHolderKeepsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a", inCluster(clusterA))
		b := lan.start(t, "b", inCluster(clusterA))
		b.joins(t, a)
		waittest.Eventually(t, "a sees b", func() bool { return a.sees("b", gossip.Alive) })
		imposter := lan.start(t, "b")
		requireRefusal(t, imposter, []string{a.Addr().String()}, "name is taken")
		if why := imposter.Why(); !strings.Contains(why, "-node") || !strings.Contains(why, b.Addr().String()) {
			t.Errorf("Why = %q; want it to name the holder and the setting", why)
		}
		waittest.Eventually(t, "a logs it", func() bool { return strings.Contains(a.log.String(), imposter.Addr().String()) })
		if m, _ := a.member("b"); m.ID != b.cfg.Meta.ID {
			t.Errorf("b is %s; want still %s", m.ID, b.cfg.Meta.ID)
		}

		// A failed peer keeps its name against a peer with data, until a forced leave.
		if err := imposter.UpdateMeta(func(m *gossip.Meta) { m.Cluster = clusterA }); err != nil {
			t.Fatal(err)
		}
		b.stop()
		waittest.Eventually(t, "a sees b fail", func() bool { return a.sees("b", gossip.Failed) })
		waittest.Eventually(t, "Why names the command that frees the name", func() bool {
			_ = joinWithin(t, imposter, 300*time.Millisecond, a.Addr().String())
			return strings.Contains(a.Why(), "force-leave b")
		})
		if m, _ := a.member("b"); m.ID != b.cfg.Meta.ID {
			t.Errorf("b is %s; want still %s", m.ID, b.cfg.Meta.ID)
		}
		if err := a.ForceLeave(t.Context(), b.cfg.Meta.ID); err != nil {
			t.Fatal(err)
		}
		imposter.joins(t, a)
		waittest.Eventually(t, "the name has its new holder", func() bool {
			for _, m := range a.Members() {
				if m.ID == imposter.cfg.Meta.ID && m.State == gossip.Alive {
					return true
				}
			}
			return false
		})
	})
}

func TestCopiedIdentityIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := newNetwork(t)
		a := lan.start(t, "a")
		b := lan.start(t, "b")
		b.joins(t, a)
		copied := lan.start(t, "b", func(c *gossip.Config) {
			c.Meta.ID = b.cfg.Meta.ID
			c.Meta.Epoch = b.cfg.Meta.Epoch + 1
		})
		_ = joinWithin(t, copied, time.Second, b.Addr().String())
		waittest.Eventually(t, "the first says that another runs with its identity", func() bool {
			return strings.Contains(b.Why(), "data directory")
		})
	})
}

// Sends malformed packets and streams for longer than failure detection takes.
func TestGarbageDoesNotDisruptGossip(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*gossip.Config){
		"plain":     func(*gossip.Config) {},
		"encrypted": func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lenient := func(c *gossip.Config) { // tolerate a loaded machine
				c.Tune(func(mc *memberlist.Config) {
					fastTimers(mc)
					mc.SuspicionMult = 20 // 4 s, as in production
				})
			}
			a := start(t, "a", change, lenient)
			b := start(t, "b", change, lenient)
			b.joins(t, a)
			waittest.Eventually(t, "a sees b", func() bool { return a.sees("b", gossip.Alive) })
			quiet := a.log.lines()
			for deadline := time.Now().Add(5 * time.Second); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
				sendGarbage(t, a.Addr().String())
			}
			if !a.sees("b", gossip.Alive) || !b.sees("a", gossip.Alive) {
				t.Error("a flooded peer is missed; want both alive")
			}
			if b.signaled(func(m gossip.Member) bool { return m.State == gossip.Failed }) {
				t.Error("b took a for failed")
			}
			if got := a.log.lines() - quiet; got > 60 {
				t.Errorf("the flood wrote %d lines; want the log bounded", got)
			}
			// The open streams count against their own host's limit only.
			c := start(t, "c", change)
			if err := joinWithin(t, c, 8*time.Second, a.Addr().String()); err != nil {
				t.Errorf("Join of a flooded peer = %v", err)
			}
		})
	}
}

// sendGarbage sends one of each: random bytes, the label and then random bytes,
// headers with huge lengths, a packet that is too long, and streams held open.
func sendGarbage(t *testing.T, addr string) {
	t.Helper()
	noise := make([]byte, 1200)
	_, _ = rand.Read(noise)
	label := append([]byte{244, 4}, "srsx"...)
	labelled := append(append([]byte{}, label...), noise...)
	var promises [][]byte
	for _, kind := range []byte{6, 7, 8, 9, 10} { // push/pull, compound, user, compressed, encrypted
		promise := append(append([]byte{}, label...), kind)
		promises = append(promises, binary.BigEndian.AppendUint32(promise, 1<<31))
	}
	packets, err := net.Dial("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	for range 50 {
		for _, b := range append(promises, noise, labelled, make([]byte, 9000), label[:3]) {
			_, _ = packets.Write(b)
		}
	}
	for _, b := range append(promises, noise, labelled, label[:3], nil) {
		from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 66)}}
		stream, err := from.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = stream.Close() })
		_, _ = stream.Write(b)
	}
}

func TestForeignPacketsAreNotLogged(t *testing.T) {
	t.Parallel()
	unwatched := func(c *gossip.Config) { // a busy machine answers probes late, which is logged
		c.Tune(func(mc *memberlist.Config) {
			fastTimers(mc)
			mc.ProbeInterval = time.Hour
		})
	}
	a := start(t, "a", unwatched)
	quiet := a.log.lines()
	packets, err := net.Dial("udp", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer packets.Close()
	for _, b := range [][]byte{[]byte("GET / HTTP/1.1"), {244, 5, 'o', 't', 'h', 'e', 'r', 1}, make([]byte, 4000)} {
		_, _ = packets.Write(b)
	}
	b := start(t, "b", unwatched)
	b.joins(t, a) // so that the packets before were read
	never(t, 300*time.Millisecond, "a foreign packet was logged", func() bool { return a.log.lines() > quiet })
}

func TestStreamsAreLimitedPerHost(t *testing.T) {
	t.Parallel()
	a := start(t, "a")
	const attempts = 200
	closed := make(chan bool, attempts)
	for range attempts {
		stream, err := net.Dial("tcp", a.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		go func() {
			_ = stream.SetReadDeadline(time.Now().Add(8 * time.Second)) // before memberlist gives up on it
			_, err := stream.Read(make([]byte, 1))
			var timeout net.Error
			closed <- !errors.As(err, &timeout) || !timeout.Timeout()
		}()
	}
	refused := 0
	for range attempts {
		if <-closed {
			refused++
		}
		if refused == attempts/2 {
			return
		}
	}
	t.Errorf("%d of %d idle streams were refused; want most", refused, attempts)
}

func TestEndlessStreamIsCutOff(t *testing.T) {
	t.Parallel()
	a := start(t, "a", func(c *gossip.Config) { c.Keyring = newKeyring(t, 1) })
	stream, err := net.Dial("tcp", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	_ = stream.SetDeadline(time.Now().Add(timeout))
	// An encrypted message of 16 MiB, which memberlist itself would gather.
	_, _ = stream.Write(append(append([]byte{244, 4}, "srsx"...), 10, 1, 0, 0, 0))
	chunk := make([]byte, 64<<10)
	sent := 0
	for err == nil && sent < 15<<20 {
		_, err = stream.Write(chunk)
		sent += len(chunk)
	}
	if err == nil {
		t.Errorf("%d bytes were taken; want the stream closed long before", sent)
	}
}

func newKeyring(t *testing.T, seed byte) *memberlist.Keyring {
	t.Helper()
	key := make([]byte, 32)
	key[0] = seed
	ring, err := memberlist.NewKeyring(nil, key)
	if err != nil {
		t.Fatal(err)
	}
	return ring
}
