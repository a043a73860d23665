//go:build full

package e2e

import (
	"context"
	"os"
	"testing"

	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
)

// noConfiguration answers what the console reads, for a page without an agent.
type noConfiguration struct{ admin.Configuration }

func (noConfiguration) Peers(context.Context) []client.PeerConfig { return []client.PeerConfig{} }

func (noConfiguration) Effective() client.EffectiveConfig {
	return client.EffectiveConfig{Sections: []client.ConfigSection{}}
}

func TestConsoleNamesDriftAndAFailedReload(t *testing.T) {
	t.Parallel()
	heavy(t)
	file := yamlFile(t, "")
	first := peertest.Start(t, peertest.Options{Config: paidRules, Flags: []string{"-bootstrap-expect", "1"}})
	peertest.Start(t, peertest.Options{Node: "peer2", Config: paidRules, Flags: []string{"-join", first.Gossip, "-non-voter"}})
	odd := peertest.Start(t, peertest.Options{Node: "peer3", Flags: []string{"-join", first.Gossip, "-non-voter", "-config", file}})
	if err := os.WriteFile(file, []byte("acess: {}"), 0o600); err != nil {
		t.Fatal(err)
	}
	odd.CLI(t, "reload")

	b := newTab(t)
	b.emulate(1280, "light")
	b.open("http://" + first.System + "/console/#overview")
	b.sees("#banner", "The configuration differs at peer3")
	b.click("#banner a")
	b.sees("[aria-label=Configuration]", "differs", "access", "reload failed", `unknown key "acess"`)
	b.look("console-drift")

	must(t, first, "config", "apply", yamlFile(t, paidRules))
	b.sees("#banner", "A reload has failed at peer3")
	b.click("summary")
	b.sees(".sections", "shared; replaces", "paid/*", "(hidden)")
	b.emulate(390, "dark")
	b.look("console-configuration")
}

func TestConsoleNamesClientsThatAreNotServed(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := peertest.Start(t, peertest.Options{})
	b := newTab(t)
	b.open("http://" + p.System + "/console/#overview")

	err := publishOnce(t, live(p.RTMP), "cam")
	if err == nil {
		t.Fatal("an encoder was accepted without an origin")
	}

	b.sees("#banner", "1 encoder not served", "live/cam", "srsx placement explain")
}
