//go:build full

package e2e

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// key is an entry of `keyring list`.
type key struct {
	Fingerprint           string
	Primary, Peers, Total int
}

func keysOf(t *testing.T, p *peertest.Peer) []key {
	t.Helper()
	var answer struct{ Data struct{ Keys []key } }
	status, body := p.Call(t, http.MethodGet, "/api/v1/keyring", nil)
	if status != http.StatusOK {
		t.Fatalf("keyring = %d %s", status, body)
	}
	if err := json.Unmarshal([]byte(body), &answer); err != nil {
		t.Fatal(err)
	}
	return answer.Data.Keys
}

// The documented commands rotate the key while streams flow and one peer is down. That peer then
// rejoins as documented.
func TestKeyIsRotatedByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	blocks := commandBlocks(t, clusterPage, "## Rotate the key")
	if len(blocks) != 3 {
		t.Fatalf("%d blocks of commands; want install, use and remove", len(blocks))
	}
	f := startFleet(t, 3, "-encrypt", clusterKey)
	register(t, f, "o1")
	away := f.peers[2]
	away.Signal(t, syscall.SIGTERM)
	requireEnd(t, away)
	f.peers = f.peers[:2]
	for _, p := range f.peers {
		waittest.Within(t, 60*time.Second, p.Node+" sees that "+away.Node+" is away", func() bool {
			return membersAt(t, p)[away.Node].State != "alive"
		})
	}
	viewers := f.flow(t)

	dir := t.TempDir()
	at := func(p *peertest.Peer, block, fingerprint string) {
		t.Helper()
		peertest.Shell(t, dir, "export SRSX_ADDR=http://"+p.System+"\n"+strings.ReplaceAll(block, "FINGERPRINT", fingerprint))
	}
	old := keysOf(t, f.peers[0])
	if len(old) != 1 || old[0].Primary != 2 {
		t.Fatalf("keys before = %+v; want the first of both peers", old)
	}
	at(f.peers[0], blocks[0], "")
	both := keysOf(t, f.peers[1])
	if len(both) != 2 || both[0].Fingerprint != old[0].Fingerprint || both[1].Primary != 0 || both[1].Peers != 2 || both[1].Total != 2 {
		t.Fatalf("keys once installed = %+v; want the old one in use and the new one at both peers", both)
	}
	at(f.peers[1], blocks[1], both[1].Fingerprint)
	at(f.peers[0], blocks[2], old[0].Fingerprint)
	if last := keysOf(t, f.peers[1]); len(last) != 1 || last[0].Fingerprint != both[1].Fingerprint || last[0].Primary != 2 {
		t.Errorf("keys at the end = %+v; want the new one alone", last)
	}
	requireNoLoss(t, viewers, 10)

	f.peers = append(f.peers, away)
	f.startAgainUnready(t, 2)
	late := f.peers[2]
	awaitLine(t, late, "peer not accepted", "key")
	late.Signal(t, syscall.SIGTERM)
	requireEnd(t, late)
	if err := os.Remove(filepath.Join(late.DataDir, "keyring")); err != nil {
		t.Fatal(err)
	}
	f.Flags = append(f.Flags, "-encrypt", "@"+filepath.Join(dir, "next.key"))
	f.startAgain(t, 2)
	f.awaitMembers(t, 3)
	waittest.Within(t, 30*time.Second, "all three use the new key", func() bool {
		keys := keysOf(t, f.peers[2])
		return len(keys) == 1 && keys[0].Fingerprint == both[1].Fingerprint && keys[0].Primary == 3
	})
	requireNoLoss(t, viewers, 20)
}

func TestEncryptionIsTurnedOnWhileStreamsFlow(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	register(t, f, "o1")
	viewers := f.flow(t)
	must(t, f.peers[0], "keyring", "install", clusterKey)
	if _, _, code := f.peers[1].CLI(t, "keyring", "remove", "none"); code != 1 {
		t.Errorf("keyring remove none before keyring use = %d; want 1", code)
	}
	must(t, f.peers[1], "keyring", "use", keysOf(t, f.peers[1])[1].Fingerprint)
	must(t, f.peers[2], "keyring", "remove", "none")

	plain := f.Start(t, peertest.Options{Node: "plain", NotReady: true})
	awaitLine(t, plain, "not in a cluster yet", "crypt")
	f.Flags = append(f.Flags, "-encrypt", clusterKey)
	f.peers = append(f.peers, f.Start(t, peertest.Options{Node: "peer4"}))
	f.awaitMembers(t, 4)
	for _, p := range f.peers {
		if err := publishOnce(t, live(p.RTMP), "new-at-"+p.Node); err != nil {
			t.Errorf("publish at %s: %v", p.Node, err)
		}
		if _, listed := membersAt(t, p)["plain"]; listed || len(logLines(p, "peer-failed")) > 0 {
			t.Errorf("%s lists the peer without the key, or saw a failure:\n%s", p.Node, p.Output())
		}
	}
	requireNoLoss(t, viewers, 10)
}
