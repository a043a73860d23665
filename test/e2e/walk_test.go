//go:build full

package e2e

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// walk runs an operator's commands, and logs them with their output.
type walk struct{ t *testing.T }

func (w walk) run(p *peertest.Peer, args ...string) string {
	w.t.Helper()
	out := must(w.t, p, args...)
	w.t.Logf("%s$ srsx %s\n%s", p.Node, strings.Join(args, " "), out)
	return out
}

func (w walk) expect(p *peertest.Peer, want string, args ...string) {
	w.t.Helper()
	if !strings.Contains(w.run(p, args...), want) {
		w.t.Fatalf("the output lacks %q", want)
	}
}

func (w walk) createKey(p *peertest.Peer, stream string) client.CreatedKey {
	w.t.Helper()
	var created struct{ Data client.CreatedKey }
	if err := json.Unmarshal([]byte(must(w.t, p, "key", "create", stream, "-format", "json")), &created); err != nil {
		w.t.Fatal(err)
	}
	w.t.Logf("%s$ srsx key create %s\nid %s", p.Node, stream, created.Data.ID)
	return created.Data
}

// publish starts ffmpeg with a stream key, as the whole of the stream's name.
func (w walk) publish(p *peertest.Peer, key client.CreatedKey, stream string) *peertest.Process {
	w.t.Helper()
	ffmpeg := encode(w.t, "rtmp://"+p.RTMP+"/live/"+key.Secret)
	waittest.Within(w.t, playerTimeout, "ffmpeg publishes "+stream, func() bool { return p.Placements(w.t)[stream].Publishing })
	w.t.Logf("ffmpeg publishes %s at %s", stream, p.Node)
	return ffmpeg
}

func (w walk) requireRefused(p *peertest.Peer, name, why string) {
	w.t.Helper()
	ffmpeg := encode(w.t, "rtmp://"+p.RTMP+"/live/"+name)
	if ffmpeg.Code(w.t, playerTimeout) == 0 || !strings.Contains(ffmpeg.Output(), "not allowed") {
		w.t.Fatalf("ffmpeg %s is not refused:\n%s", why, ffmpeg.Output())
	}
	w.t.Logf("ffmpeg %s is refused at %s", why, p.Node)
}

// The walk of an operator: three peers, a rule, one more peer, a key that is revoked while its
// encoder publishes, a rollback, and a restored backup. Run it with -v to read it.
func TestWalkThroughSharedConfigurationAndKeys(t *testing.T) {
	t.Parallel()
	w := walk{t}
	f := startFleet(t, 3)
	register(t, f, "o1")
	first := f.peers[0]

	w.expect(first, "version 1 is in force at 3 peers", "config", "apply", yamlFile(t, paidRules))
	added := peertest.Start(t, peertest.Options{Node: "peer4", Flags: []string{"-join", first.Gossip}})
	all := append([]*peertest.Peer{added}, f.peers...)
	requirePaidIsGuarded(t, "with the rule", all...)
	t.Log("peer4 has joined; all four answer 403 for paid/show")

	revoked := w.createKey(f.peers[1], "live/studio")
	kept := w.createKey(f.peers[1], "live/news")
	studio := w.publish(added, revoked, "live/studio")
	news := w.publish(f.peers[2], kept, "live/news")
	ordinary.requirePlays(t, "http://"+first.HTTP+"/live/studio.flv", 1)
	t.Log("ffmpeg plays live/studio at peer1")
	backup := filepath.Join(t.TempDir(), "backup")
	w.run(first, "snapshot", "save", backup)

	w.run(f.peers[2], "key", "revoke", revoked.ID)
	t.Logf("the ffmpeg of live/studio ends with %d", studio.Code(t, 30*time.Second))
	w.requireRefused(first, "studio", "without a key")

	w.expect(added, "version 2 is in force at 4 peers", "config", "apply", yamlFile(t, "access: {play: [{allow: none}]}"))
	w.expect(first, "version 3 is in force at 4 peers", "config", "rollback")
	w.requireRefused(added, revoked.Secret, "with the revoked key, after the rollback,")

	w.expect(first, "version 4 is in force at 4 peers", "config", "apply", yamlFile(t, "access: {}"))
	w.run(f.peers[1], "snapshot", "restore", backup)
	w.expect(added, "version 1 of a backup", "config", "history")
	requirePaidIsGuarded(t, "after the restore", all...)
	w.requireRefused(added, revoked.Secret, "with the revoked key, after the restore,")
	select {
	case <-news.Done():
		t.Errorf("the encoder with the other key has ended:\n%s", news.Output())
	default:
		ordinary.requirePlays(t, "http://"+added.HTTP+"/live/news.flv", 1)
		t.Log("all four answer 403 for paid/show; live/news was never cut, and plays")
	}
}
