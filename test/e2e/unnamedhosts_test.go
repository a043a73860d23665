//go:build full && linux

package e2e

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestHostWithoutAKeyJoinsOnlyOnceItIsNamed(t *testing.T) {
	t.Parallel()

	lan := netns.New(t)
	own := lan.Host(t)
	options := peertest.Options{Host: own, Defaults: true, DataDir: t.TempDir(), Flags: []string{"-bootstrap-expect", "1", peertest.Patient()}}
	first := peertest.Start(t, options)
	if strings.Contains(first.Output(), "INSECURE") {
		t.Errorf("a peer that trusts no other host warns:\n%s", first.Output())
	}

	join := func(name string) (*peertest.Peer, string) {
		host := lan.Host(t)
		p := peertest.Start(t, peertest.Options{Node: name, Host: host, NotReady: true, Flags: []string{"-retry-join", own.IP(), peertest.Patient()}})

		var line []string
		waittest.Within(t, time.Minute, "status has the line for "+name, func() bool {
			out, _, _ := first.CLI(t, "status")
			line = regexp.MustCompile("`(retry-join: .*" + host.IP() + "])`").FindStringSubmatch(out)

			return line != nil
		})

		if members, err := first.Members(t.Context()); err != nil || members[name].Name != "" {
			t.Fatalf("members = %v, %v; want them without %s", members, err, name)
		}
		if members, err := p.Members(t.Context()); err != nil || len(members) > 1 {
			t.Fatalf("%s knows %v, %v; want only itself", name, members, err)
		}

		return p, line[1]
	}

	second, _ := join("peer2")
	if _, errs, code := first.CLI(t, "join", second.Host.IP()); code != 0 {
		t.Fatalf("srsx join = %d %s", code, errs)
	}
	second.AwaitReady(t)

	// The restart names only the third. The second stays, because it is a member.
	third, line := join("peer3")
	first.Kill()
	options.Config = line
	first = peertest.Start(t, options)
	peertest.AwaitMembers(t, []*peertest.Peer{first, second, third}, 3)
}

func TestPeersOfOneHostNeedNoKeyAndNoDataFolder(t *testing.T) {
	t.Parallel()

	host := netns.New(t).Host(t)
	env := []string{"STATE_DIRECTORY=", "HOME=" + t.TempDir()}
	start := func() (*peertest.Process, *peertest.Peer) {
		run := func(flags string) *peertest.Process { // each time in another folder
			return peertest.Run(t, peertest.Command{Path: peertest.Binary(), Host: host, Env: env, Args: strings.Fields("agent " + flags)})
		}

		first := &peertest.Peer{Process: run("-bootstrap-expect 1"), Ports: peertest.PortsAt(host), Host: host}
		second := run("-node second -join " + host.IP() + ":12027 -rtmp off -http 1 -api off -rtc off -srt off -system-api 2 -cluster 3 -gossip 4")
		first.AwaitReady(t)
		peertest.AwaitMembers(t, []*peertest.Peer{first}, 2)

		return second, first
	}

	second, first := start()
	cluster := clusterOf(t, first)
	second.Kill()
	first.Kill()

	_, first = start()
	if now := clusterOf(t, first); now != cluster {
		t.Errorf("the cluster is %s after a restart; want %s", now, cluster)
	}
}
