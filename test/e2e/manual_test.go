//go:build full && linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// excused is the most blocks that may be marked as not run. Prefer running a new block.
const excused = 8

// Every command of these reference pages needs a test that runs it. For the guides, see [reader.finish].
func TestEveryCommandOfTheDocsIsRun(t *testing.T) {
	t.Parallel()
	runs := map[string]func(*testing.T){
		"docs/reference/settings.md ## TLS for clients":            TestEncryptedClientsByTheCommandsOfTheDocs,
		"docs/reference/operations.md ## Form a cluster":           TestClusterByTheCommandsOfTheDocs,
		"docs/reference/operations.md ## Back up and restore":      TestClusterByTheCommandsOfTheDocs,
		"docs/reference/cluster.md ## Peers move to new addresses": TestClusterByTheCommandsOfTheDocs,
		"docs/reference/cluster.md ## One peer first":              TestRecoveryByTheCommandsOfTheDocs,
		"docs/reference/operations.md ## Replace a peer":           TestRecoveryByTheCommandsOfTheDocs,
		"docs/reference/cluster.md ## A majority is lost for good": TestRecoveryByTheCommandsOfTheDocs,
		"docs/reference/cluster.md ## Rotate the key":              TestKeyIsRotatedByTheCommandsOfTheDocs,
		"docs/reference/cluster.md ## Mutual TLS":                  TestCertificatesByTheCommandsOfTheDocs,
		"docs/reference/operations.md ## Reading explain":          TestOperatingByTheCommandsOfTheDocs,
		"docs/reference/operations.md ## At two in the morning":    TestOperatingByTheCommandsOfTheDocs,
		"docs/reference/cluster.md ## Turn on encryption":          TestEncryptionByTheCommandsOfTheDocs,
		"docs/reference/balancing.md ## Rebalance":                 TestOperatingByTheCommandsOfTheDocs,
		"docs/reference/balancing.md ## Capacity":                  TestOperatingByTheCommandsOfTheDocs,
		"docs/reference/api.md # The system API":                   TestOperatingByTheCommandsOfTheDocs,
		"docs/reference/channels.md ## One channel at a time":      TestChannelIsAddedByTheCommandOfTheDocs,
	}
	excuses := 0
	seen := make(map[string]bool)
	for _, name := range []string{"operations", "cluster", "settings", "failover", "redis", "api", "balancing", "channels"} {
		page := "docs/reference/" + name + ".md"
		for _, b := range blocksOf(t, page) {
			place := page + " " + b.heading
			switch {
			case b.excuse != "":
				excuses++
			case b.isCommands() && runs[place] == nil:
				t.Errorf("%s: no test runs\n%s", place, b.text)
			}
			seen[place] = true
		}
	}

	for place := range runs {
		if !seen[place] {
			t.Errorf("%s has no commands any more", place)
		}
	}
	if excuses > excused {
		t.Errorf("%d blocks are excused; want at most %d", excuses, excused)
	}
}

// script holds the commands under a heading. A test must consume every line.
type script struct {
	t     *testing.T
	lines []string
}

// commandsUnder returns a page's commands under a heading. Unused ones fail the test.
func commandsUnder(t *testing.T, page, heading string) *script {
	t.Helper()
	s := &script{t: t}
	for line := range strings.Lines(strings.Join(commandBlocks(t, page, heading), "")) {
		s.lines = append(s.lines, strings.TrimSpace(line))
	}

	t.Cleanup(func() {
		if len(s.lines) > 0 && !t.Failed() {
			t.Errorf("%s %s: not run are\n%s", page, heading, strings.Join(s.lines, "\n"))
		}
	})
	return s
}

// next takes a line.
func (s *script) next() string {
	s.t.Helper()
	return s.take(1)[0]
}

func (s *script) take(n int) []string {
	s.t.Helper()
	if len(s.lines) < n {
		s.t.Fatalf("the page has %d commands here; want %d", len(s.lines), n)
	}
	taken := s.lines[:n]
	s.lines = s.lines[n:]
	return taken
}

func (s *script) rest() []string { return s.take(len(s.lines)) }

// site is hosts called peer1, peer2 and so on, with a desk at each.
type site struct {
	*fleet

	lan   *netns.Network
	hosts []*netns.Host
	desks []peertest.Terminal
}

func newSite(t *testing.T, n int) *site {
	t.Helper()
	s := &site{fleet: &fleet{}, lan: netns.New(t)}
	for range n {
		s.addHost(t)
	}
	return s
}

// addHost adds a host without a peer.
func (s *site) addHost(t *testing.T) {
	t.Helper()
	host := s.lan.Host(t)
	s.hosts = append(s.hosts, host)
	s.lan.Name(t, s.name(len(s.hosts)-1), host.IP())
	s.desks = append(s.desks, peertest.NewTerminal(t, host, peertest.AllowOrigins))
}

func (s *site) name(i int) string { return fmt.Sprintf("peer%d", i+1) }

// copyKey gives all hosts the file cluster.key of the first.
func (s *site) copyKey(t *testing.T) {
	t.Helper()

	for _, d := range s.desks[1:] {
		s.desks[0].Shell(t, "cp cluster.key "+d.Dir)
	}
}

// begin starts a peer on host i with a command line.
func (s *site) begin(t *testing.T, i int, line string) *peertest.Peer {
	t.Helper()
	p := s.desks[i].Unready(t, s.name(i), line)
	for len(s.peers) <= i {
		s.peers = append(s.peers, nil)
	}
	s.peers[i] = p
	return p
}

// ready waits until the peers form one cluster.
func (s *site) ready(t *testing.T) {
	t.Helper()
	for _, p := range s.peers {
		p.AwaitReady(t)
	}
	s.awaitMembers(t, len(s.peers))
}

func (s *site) end(t *testing.T, i int) {
	t.Helper()
	s.peers[i].Signal(t, syscall.SIGTERM)
	requireEnd(t, s.peers[i])
}

func (s *site) origin(t *testing.T, id string) *origintest.Origin {
	t.Helper()
	return origintest.Start(t, origintest.Config{
		Server: id, DeviceID: strings.Replace(id, "vid", "origin", 1), Register: s.peers[0].Register(), Interval: time.Second, Host: s.lan.Host(t),
	})
}

func TestMakeRunPlaysTheClip(t *testing.T) {
	t.Parallel()

	s := newSite(t, 1)
	root := peertest.Root(t)
	readme := commandsUnder(t, "README.md", "# srsx")
	try := readme.take(3)
	s.desks[0].Shell(t, "mkdir conf; echo 'listen 1935;' >conf/srs.conf; "+strings.Replace(readme.next(), "/usr/local/srs/", "", 1))
	for _, tests := range try[1:] {
		inCheckout(t, "MAKEFLAGS=n "+tests) // a dry run, because make test-all runs this test
	}

	inCheckout(t, "make build")
	made := s.desks[0]
	made.Dir = root
	demo := made.Unready(t, "demo", try[0])
	waittest.Within(t, 2*time.Minute, "the demo's commands", func() bool { return strings.Contains(demo.Output(), "Kill the leader") })

	clip := made.Shell(t, "curl -sN -m 10 http://127.0.0.1:18080/live/demo.flv | head -c 3")
	if clip != "FLV" {
		t.Errorf("the test clip begins with %q; want FLV", clip)
	}

	printed := regexp.MustCompile(`.*srsx placement list.*`).FindString(demo.Output())
	listed := s.desks[0].Shell(t, "PATH=\n"+printed)
	if !strings.Contains(listed, "live/demo") {
		t.Errorf("%q prints %q; want live/demo", printed, listed)
	}
}

func TestDevPeerPrintsCommandsThatWork(t *testing.T) {
	t.Parallel()

	s := newSite(t, 1)
	made := s.desks[0]
	first := made.Agent(t, "dev", "bin/srsx agent -dev")
	if clip := made.Shell(t, "curl -sN -m 10 http://127.0.0.1:18080/live/demo.flv | head -c 3"); clip != "FLV" {
		t.Errorf("the test clip begins with %q; want FLV", clip)
	}
	printed := regexp.MustCompile(`(?m)^  .*srsx (origin|placement) list.*$`).FindAllString(first.Output(), -1)
	listed := s.desks[0].Shell(t, "PATH=\n"+strings.Join(printed, "\n"))
	if !strings.Contains(listed, "WEIGHT") || !strings.Contains(listed, "PUBLISHING") {
		t.Errorf("the banner's commands print %q; want both lists", listed)
	}
}

func TestPeerStartsWithTheSampleOfTheSettingsPage(t *testing.T) {
	t.Parallel()

	desk := newSite(t, 1).desks[0]
	if err := os.WriteFile(filepath.Join(desk.Dir, "srsx.yaml"), []byte(samplesIn(t, settingsPage, "yaml")[0]), 0o600); err != nil {
		t.Fatal(err)
	}

	configured := desk.Agent(t, "configured", "srsx agent -config srsx.yaml")
	if _, known := configured.Origins(t)["nginx-1"]; !known {
		t.Error("the origin of the configuration is not known")
	}
}

func TestEncryptedClientsByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	desk := newSite(t, 1).desks[0]
	desk.Shell(t, `srsx tls ca create
		srsx tls cert create -node media
		mv media.pem fullchain.pem
		mv media-key.pem privkey.pem`)
	desk.Agent(t, "media", commandsUnder(t, settingsPage, "## TLS for clients").next())
	desk.Shell(t, "curl -fsk https://127.0.0.1:12025/livez")
}

func TestClusterByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	found := commandsUnder(t, operations, "## Form a cluster")
	s.desks[0].Shell(t, found.next())
	s.copyKey(t)
	agent := found.next()
	for i := range s.desks {
		s.begin(t, i, agent)
	}
	s.ready(t)
	s.origin(t, "vid-1")
	s.peers[2].AwaitOrigins(t, 1)

	backup := commandsUnder(t, operations, "## Back up and restore")
	s.desks[1].Shell(t, "srsx origin weight vid-1 7")
	s.desks[1].Shell(t, strings.Join(backup.take(2), "\n"))
	s.desks[2].Shell(t, "srsx origin weight vid-1 9")
	s.desks[1].Shell(t, backup.next())
	s.awaitWeight(t, 7)

	move := commandsUnder(t, clusterPage, "## Peers move to new addresses")
	agent = move.next()
	list := move.next()
	s.stop(t)
	for i, host := range s.hosts {
		host.Move(t)
		s.lan.Name(t, s.name(i), host.IP())
	}
	for i := range s.peers {
		s.begin(t, i, agent)
	}
	s.ready(t)
	s.awaitWeight(t, 7)
	for _, host := range s.hosts {
		waittest.Within(t, 30*time.Second, host.IP()+" is listed", func() bool {
			return strings.Contains(s.desks[0].Shell(t, list), host.IP()+":")
		})
	}
}

func TestEncryptionByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	for i := range s.hosts {
		s.begin(t, i, "srsx agent -bootstrap-expect 2 -retry-join peer1,peer2")
	}
	s.ready(t)
	steps := strings.Join(commandsUnder(t, clusterPage, "## Turn on encryption").rest(), "\n")
	s.desks[0].Shell(t, strings.Replace(steps, "FINGERPRINT", `$(srsx keyring list | awk 'NR > 1 && $1 != "none" {print $1}')`, 1))
	waittest.Within(t, 30*time.Second, "the other peer encrypts", func() bool {
		return strings.Contains(s.peers[1].Output(), "encryption is on")
	})
}

func (s *site) awaitWeight(t *testing.T, weight int) {
	t.Helper()
	for _, p := range s.peers {
		waittest.Within(t, 30*time.Second, fmt.Sprintf("%s knows the weight %d", p.Node, weight), func() bool {
			return p.Origins(t)["vid-1"].Weight == weight
		})
	}
}

func TestRecoveryByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	first := commandsUnder(t, clusterPage, "## One peer first")
	s.desks[0].Shell(t, first.next())
	s.copyKey(t)
	for i, line := range first.rest() {
		s.begin(t, i, line)
		s.ready(t)
	}
	s.awaitVoters(t, 3)
	s.origin(t, "vid-1")
	s.peers[0].AwaitOrigins(t, 1)
	s.desks[0].Shell(t, "srsx origin weight vid-1 7")
	identity := clusterOf(t, s.peers[0])

	// peer3 dies, and a new host takes its place.
	replace := commandsUnder(t, operations, "## Replace a peer")
	s.peers[2].Kill()
	s.desks[0].Shell(t, replace.next())
	s.drop(2)
	s.addHost(t)
	s.copyKey(t)
	s.hosts[2], s.desks[2] = s.hosts[3], s.desks[3]
	s.peers = append(s.peers, s.desks[2].Unready(t, "peer4", replace.next()))
	s.ready(t)
	s.awaitVoters(t, 3)
	if members := s.desks[0].Shell(t, replace.next()); !strings.Contains(members, "peer4") {
		t.Errorf("members:\n%s", members)
	}

	// Two of three die, and the one that is left goes on alone.
	alone := commandsUnder(t, clusterPage, "## A majority is lost for good")
	s.peers[1].Kill()
	s.peers[2].Kill()
	s.end(t, 0)
	s.peers = s.peers[:1]
	s.desks[0].Shell(t, "cd "+s.peers[0].DataDir+"\n"+alone.next())
	agent := alone.next()
	s.begin(t, 0, agent)
	s.ready(t)
	s.awaitWeight(t, 7)
	if now := clusterOf(t, s.peers[0]); now != identity {
		t.Errorf("cluster %s; want the same, %s", now, identity)
	}
	s.desks[0].Shell(t, alone.next())
	for i := 1; i < 3; i++ {
		if err := os.RemoveAll(s.desks[i].DataDir(s.name(i))); err != nil {
			t.Fatal(err)
		}
		s.begin(t, i, agent)
		s.ready(t)
	}
	s.awaitVoters(t, 3)
	s.awaitWeight(t, 7)
}

func TestOperatingByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.begin(t, 0, "bin/srsx agent").AwaitReady(t)
	for _, id := range []string{"vid-1", "vid-2", "vid-3", "vid-4"} {
		s.origin(t, id)
	}
	s.peers[0].AwaitOrigins(t, 4)
	to := live(s.peers[0].RTMP)
	to.From = s.hosts[0]
	encoder := startEncoder(t, to, "cam")
	waittest.Within(t, 30*time.Second, "live/cam is published", encoder.publishing)

	for _, line := range slices.Concat(
		commandsUnder(t, balancing, "## Rebalance").rest(),
		commandsUnder(t, balancing, "## Capacity").rest()[:1], // the rest is its output
		commandsUnder(t, operations, "## Reading explain").rest()[:1],
		commandsUnder(t, operations, "## At two in the morning").rest(),
		commandsUnder(t, "docs/reference/api.md", "# The system API").rest(),
	) {
		line = strings.Replace(line, "curl -s ", "curl -sf ", 1) // fail on HTTP errors
		s.desks[0].Shell(t, strings.TrimPrefix(line, "$ "))
	}
}

func TestChannelIsAddedByTheCommandOfTheDocs(t *testing.T) {
	t.Parallel()

	s := newSite(t, 1)
	s.begin(t, 0, "srsx agent -channel-allow "+s.hosts[0].IP()).AwaitReady(t)

	command := strings.Join(commandsUnder(t, "docs/reference/channels.md", "## One channel at a time").rest(), "\n")
	s.desks[0].Shell(t, strings.Replace(command, "10.0.5.20", s.hosts[0].IP(), 1))
	s.desks[0].Shell(t, "srsx channel list | grep cams/door")
}
