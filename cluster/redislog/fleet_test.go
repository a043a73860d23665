//go:build full

package redislog_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestPeersRaceAndAgree(t *testing.T) {
	t.Parallel()
	raceAndAgree(t, 1000)
}

func raceAndAgree(t *testing.T, streams int) {
	t.Helper()
	const callers = 32
	a, b := startPair(t, redistest.Start(t).Addr)
	var racing sync.WaitGroup
	got := make(map[*peer][]lb.OriginID)
	for _, p := range []*peer{a, b} {
		placed := make([]lb.OriginID, streams)
		got[p] = placed
		for c := range callers {
			racing.Go(func() {
				for i := c; i < streams; i += callers {
					l, err := p.Acquire(t.Context(), want(strconv.Itoa(i)))
					if err != nil {
						t.Error(err)
						return
					}
					placed[i] = l.Origin.ID
				}
			})
		}
	}
	racing.Wait()
	differ := 0
	for i, origin := range got[a] {
		if got[b][i] != origin {
			differ++
		}
	}
	if differ > 0 {
		t.Errorf("the peers disagree on %d of %d streams", differ, streams)
	}
}

// Both a new peer and a long absent one load the base.
func TestLogGetsANewBase(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	toB := redistest.NewProxy(t, s)
	a, b := startPair(t, s.Addr, toB.Addr)
	held := a.acquire(t, want("held"))
	toB.RouteTo(nil)
	if err := a.SetWeight(t.Context(), "o1", 7); err != nil {
		t.Fatal(err)
	}
	a.Rebase()
	waittest.Eventually(t, "there is a base", func() bool { return s.Exists(t.Context(), "srsx:{test}:base").Val() == 1 })
	if err := s.XTrimMaxLen(t.Context(), "srsx:{test}:log", 0).Err(); err != nil {
		t.Fatal(err)
	}
	toB.RouteTo(s)
	for _, p := range []*peer{b, join(t, redislog.At(s.Addr, "", 0), "c")} {
		awaitReached(t, p)
		awaitOn(t, held.Origin.ID, 1, "held", p)
		waittest.Eventually(t, "the weight is known", func() bool {
			o, _ := p.Origin("o1")
			return o.Weight == 7
		})
	}
	if n := b.Conflicts(); n != 0 {
		t.Errorf("%d conflicts; want none: nothing was lost", n)
	}
}

// SRS's own proxy may share the database. All our keys expire.
func TestOthersKeysAreLeftAlone(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	others := map[string]string{"srs-proxy-all-servers": "[]", "srs-proxy-server:vid-1": "{}", "srs-proxy-url:__defaultVhost__/live/s": "vid-1"}
	for key, value := range others {
		if err := s.Set(t.Context(), key, value, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	a, _ := startPair(t, s.Addr)
	a.acquire(t, want("s"))
	a.Rebase()
	waittest.Eventually(t, "all keys are there", func() bool { // the number of receipts varies
		return s.Exists(t.Context(), "srsx:{test}:log", "srsx:{test}:base", "srsx:{test}:peers", "srsx:{test}:leader").Val() == 4
	})
	for key, value := range others {
		if now := s.Get(t.Context(), key).Val(); now != value {
			t.Errorf("%s = %q; want %q as before", key, now, value)
		}
	}
	for _, key := range s.Keys(t.Context(), "*").Val() {
		if _, other := others[key]; other {
			continue
		}
		waittest.Eventually(t, key+" expires", func() bool { return s.PTTL(t.Context(), key).Val() > 0 })
		if !strings.HasPrefix(key, "srsx:{test}:") {
			t.Errorf("key %s is not under our prefix", key)
		}
	}
}

func TestKeysAreRenewed(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	a := join(t, redislog.At(s.Addr, "", 0), "a")
	a.awaitReady(t)
	a.Rebase()
	for _, key := range []string{"srsx:{test}:log", "srsx:{test}:base", "srsx:{test}:peers"} {
		waittest.Eventually(t, "there is "+key, func() bool { return s.Expire(t.Context(), key, time.Hour).Val() })
	}
	for _, key := range []string{"srsx:{test}:log", "srsx:{test}:base", "srsx:{test}:peers"} {
		waittest.Eventually(t, key+" is renewed", func() bool { return s.TTL(t.Context(), key).Val() > 2*time.Hour })
	}
}

// Polling is off, so only pub/sub can spread the change.
func TestChangesReachOthersByEvents(t *testing.T) {
	t.Parallel()
	server := redislog.At(redistest.Start(t).Addr, "", 0)
	var peers []*peer
	for _, id := range []string{"a", "b"} {
		c := config(server, id, nil)
		c.PollInterval = time.Hour
		p := joinWith(t, c)
		p.awaitReady(t)
		peers = append(peers, p)
	}
	registered(t, peers[0], "o1")
	placed := peers[0].acquire(t, want("s"))
	awaitOn(t, placed.Origin.ID, 1, "s", peers...)
}

// Polling finds an entry whose notification was lost.
func TestChangesReachOthersWithoutEvents(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	a, b := startPair(t, s.Addr)
	silent := fsm.AppendBatch(nil, time.Time{}, []fsm.Command{fsm.PutOrigin{Origin: fsm.Origin{ID: "o3"}}})
	now, err := s.Time(t.Context()).Result()
	if err != nil {
		t.Fatal(err)
	}
	id := strconv.FormatInt(now.Add(time.Minute).UnixMicro(), 10) + "-1" // after any entry that the peers append
	if err := s.Do(t.Context(), "XADD", "srsx:{test}:log", id, "b", silent).Err(); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*peer{a, b} {
		waittest.Eventually(t, "the peer has looked by itself", func() bool { _, known := p.Origin("o3"); return known })
	}
}

func TestFleetIsInItsDatabase(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	byURL, err := redislog.ParseURL("redis://" + s.Addr + "/3")
	if err != nil {
		t.Fatal(err)
	}
	a := join(t, redislog.At(s.Addr, "", 3), "a")
	b := join(t, byURL, "b")
	requireFleet(t, a, b)
	if space := s.Info(t.Context(), "keyspace").Val(); !strings.Contains(space, "db3:") || strings.Contains(space, "db0:") {
		t.Errorf("databases in use = %s; want db3 alone", space)
	}
}

// Calls and failure detection must work whichever master a client contacts.
func TestRedisClusterOfThreeMasters(t *testing.T) {
	t.Parallel()
	masters := redistest.StartCluster(t, 3)
	for _, s := range masters {
		admitUser(t, s)
	}
	server, err := redislog.ParseURL("redis://srsx:PASSWORD@" + masters[0].Addr + "?cluster=true&addr=" + masters[1].Addr)
	if err != nil {
		t.Fatal(err)
	}
	a := join(t, server, "a")
	b := join(t, server, "b")
	requireFleet(t, a, b)
	for range 20 {
		if answer := a.greet(t, "b"); answer != "b heard hi" {
			t.Fatalf("AskPeer = %q; want the other peer's answer each time", answer)
		}
	}
	for _, s := range masters {
		requireNothingRefused(t, s)
	}
}

// The old master stays up after a failover. Peers still subscribed there would seem dead.
func TestRedisClusterGivesOurKeysToAnotherNode(t *testing.T) {
	t.Parallel()
	masters := redistest.StartCluster(t, 3)
	server, err := redislog.ParseURL("redis://" + masters[0].Addr + "?cluster=true")
	if err != nil {
		t.Fatal(err)
	}
	a := join(t, server, "a")
	b := join(t, server, "b")
	requireFleet(t, a, b)
	for _, s := range masters {
		if s.Exists(t.Context(), "srsx:{test}:log").Val() == 1 { // the others redirect
			s.FailOver(t)
		}
	}
	awaitHeard(t, a, b)
	for p, other := range map[*peer]string{a: "b", b: "a"} {
		p.acquire(t, want("new at "+other))
	}
}

// awaitHeard waits until the peers called a and b answer each other.
func awaitHeard(t *testing.T, a, b *peer) {
	t.Helper()
	for p, other := range map[*peer]string{a: "b", b: "a"} {
		waittest.Eventually(t, other+" is heard again", func() bool {
			return p.greet(t, other) == other+" heard hi"
		})
	}
}

// requireFleet checks that two peers see each other, place streams and answer calls.
func requireFleet(t *testing.T, a, b *peer) {
	t.Helper()
	a.awaitReady(t)
	b.awaitReady(t)
	waittest.Eventually(t, "the peers see each other", func() bool { return len(a.Peers()) == 2 && len(b.Peers()) == 2 })
	o := registered(t, a, "o1")
	if l := b.acquire(t, want("s")); l.Origin.ID != o {
		t.Errorf("placed on %s; want %s", l.Origin.ID, o)
	}

	for _, p := range a.Peers() {
		if answer := a.greet(t, p.ID); answer != p.ID+" heard hi" || !p.KeepsVisits {
			t.Errorf("%+v answers %q", p, answer)
		}
	}
}

// greet returns another peer's answer, or the error.
func (p *peer) greet(t *testing.T, id string) string {
	t.Helper()

	answer, err := p.AskPeer(t.Context(), id, []byte("hi"))
	if err != nil {
		return err.Error()
	}
	return string(answer)
}

// The user has only the permissions listed in docs/reference/redis.md.
func TestUserOverTLS(t *testing.T) {
	t.Parallel()
	port := peertest.FreePort(t)
	dir := t.TempDir()
	cert := filepath.Join(dir, "cert.pem")
	key := filepath.Join(dir, "key.pem")
	writeCertificate(t, cert, key)
	s := redistest.Start(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no")
	admitUser(t, s)
	server, err := redislog.ParseURL("rediss://srsx:PASSWORD@localhost:" + port + "?skip_verify=true")
	if err != nil {
		t.Fatal(err)
	}
	a := join(t, server, "a")
	b := join(t, server, "b")
	requireFleet(t, a, b)
	a.Rebase()
	waittest.Eventually(t, "there is a base", func() bool { return s.Exists(t.Context(), "srsx:{test}:base").Val() == 1 })
	requireNothingRefused(t, s)
}

// admitUser creates the user from docs/reference/redis.md, with the password PASSWORD.
func admitUser(t *testing.T, s *redistest.Server) {
	t.Helper()
	text, err := os.ReadFile("../../docs/reference/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rule, found := strings.Cut(string(text), "ACL SETUSER ")
	rule, _, _ = strings.Cut(rule, "\n")
	if !found {
		t.Fatal("docs/reference/redis.md has no ACL SETUSER")
	}
	command := []any{"ACL", "SETUSER"}
	for word := range strings.FieldsSeq(rule) {
		command = append(command, word)
	}
	err = s.Do(t.Context(), command...).Err()
	if err != nil {
		t.Fatal(err)
	}
}

func requireNothingRefused(t *testing.T, s *redistest.Server) {
	t.Helper()
	if log := s.Do(t.Context(), "ACL", "LOG").Val(); fmt.Sprint(log) != "[]" {
		t.Errorf("Redis refused the user something: %v", log)
	}
}

// writeCertificate writes a self-signed certificate.
func writeCertificate(t *testing.T, cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"}}
	signed, err := x509.CreateCertificate(rand.Reader, &template, &template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	for path, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: signed}, key: {Type: "PRIVATE KEY", Bytes: secret}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSentinelFailover(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	replica := redistest.Start(t)
	replica.Follow(t, master, master.Addr)
	server, err := redislog.ParseURL("redis://" + startSentinel(t, master.Addr) + "?master=media")
	if err != nil {
		t.Fatal(err)
	}
	a := join(t, server, "a")
	b := join(t, server, "b")
	requireFleet(t, a, b)
	held := a.acquire(t, want("s"))
	replica.AwaitSync(t, master)
	master.Kill()
	waittest.Eventually(t, "a replica is master", func() bool {
		return strings.Contains(replica.Info(t.Context(), "replication").Val(), "role:master")
	})
	if l := b.acquire(t, want("after")); l.Origin.ID != held.Origin.ID {
		t.Errorf("placed on %s; want %s, the only one", l.Origin.ID, held.Origin.ID)
	}
	awaitOn(t, held.Origin.ID, 2, "s", a, b)
	awaitHeard(t, a, b) // a client that is closed while it looks for the master leaves goroutines behind
}

// startSentinel runs a Sentinel that watches a master under the name media.
func startSentinel(t *testing.T, master string) (addr string) {
	t.Helper()
	host, masterPort, _ := strings.Cut(master, ":")
	port := peertest.FreePort(t)
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	text := fmt.Sprintf("port %s\nbind 127.0.0.1\nsentinel monitor media %s %s 1\n"+
		"sentinel down-after-milliseconds media 5000\nsentinel failover-timeout media 5000\n", port, host, masterPort)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	peertest.Run(t, peertest.Command{Path: redistest.Binary(t), Args: []string{file, "--sentinel"}})
	addr = "127.0.0.1:" + port
	waittest.Eventually(t, "the sentinel knows the replica", func() bool {
		return redistest.Replicas(t, addr, "media") == 1
	})
	return addr
}

func TestURLs(t *testing.T) {
	for text, want := range map[string]string{
		"redis://h":                                 "h:6379",
		"rediss://u:p@h:1/2":                        "h:1",
		"redis://h:1?master=m&addr=i:2&addr=j:3":    "h:1,i:2,j:3",
		"redis://:p@h:1?cluster=true&addr=i:2":      "h:1,i:2",
		"redis://h:1?master=m&sentinel_password=pp": "h:1",
	} {
		s, err := redislog.ParseURL(text)
		if err != nil || s.String() != want {
			t.Errorf("ParseURL(%s) = %s, %v; want %s", text, s, err, want)
		}
	}
	const password = "open-sesame"
	for _, text := range []string{
		"http://u:" + password + "@h", "redis://u:" + password + "@h:port", "redis://u:" + password + "@h/db", "redis://u:" + password + "@h?no=1",
		"redis://u:" + password + "@h?addr=i:1", "redis://u:" + password + "@h/1?cluster=true", "redis://u:" + password + "@h?cluster=yes",
		"redis://u:" + password + "@h\x01", "redis://u:/" + password + "@h", "redis://u:?" + password + "@h", "redis://u:#" + password + "@h", password + ":h",
	} {
		if s, err := redislog.ParseURL(text); err == nil || strings.Contains(err.Error(), password) {
			t.Errorf("ParseURL(%s) = %s, %v; want an error without the password", text, s, err)
		}
	}
}

func TestLeaderFailover(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	a, b := startPair(t, s.Addr)
	leads := func(p *peer) bool {
		for _, other := range p.Peers() {
			if other.Leads {
				return other.Name == map[*peer]string{a: "a", b: "b"}[p]
			}
		}
		return false
	}
	first := a
	next := b
	if leads(b) {
		first = b
		next = a
	}
	_ = first.Close()
	began := time.Now()
	next.acquire(t, want("s"))
	t.Logf("placed %s after the leader had ended", time.Since(began))
	if !leads(next) {
		t.Error("the peer that is left does not lead")
	}
}

// Two processes with one identity would release each other's streams.
func TestCopiedIdentityIsRefused(t *testing.T) {
	t.Parallel()
	server := redislog.At(redistest.Start(t).Addr, "", 0)
	first := join(t, server, "a")
	first.awaitReady(t)
	second := join(t, server, "a")
	waittest.Eventually(t, "the second is refused", func() bool {
		err := second.Decisive()
		return err != nil && strings.Contains(err.Error(), "data directory copied")
	})
	if err := first.Decisive(); err != nil {
		t.Errorf("the first one = %v; want it undisturbed", err)
	}
	_ = first.Close()
	waittest.Eventually(t, "the second takes part once the first has ended", func() bool { return second.Decisive() == nil })
}
