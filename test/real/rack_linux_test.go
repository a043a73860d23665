//go:build full

package real

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

const (
	hostsGuide    = "../../docs/guides/hosts.md"
	sharedAddress = "192.0.2.100"
	hostAddresses = "192.0.2.11-192.0.2.99" // also those of hosts that replace others
)

// rack is the hosts of the guide, with the guide's files. The test does what systemd would.
type rack struct {
	t       *testing.T
	srs     realorigin.Program
	lan     *netns.Network
	size    int
	hosts   []*rackHost
	clients *netns.Host
	secrets []string // KEY and TOKEN
	plugged int      // hosts so far
}

// rackHost has its /etc and /var/lib below root.
type rackHost struct {
	*netns.Host

	rack                  *rack
	name, root            string
	srsx, keepalived, srs *peertest.Process
}

// blocksUnder returns the fenced blocks between a heading of a page and the next one.
func blocksUnder(t *testing.T, page, heading string) (blocks []string) {
	text, _ := os.ReadFile(page)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")

	for _, match := range regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no block under %q", page, heading)
	}

	return blocks
}

func newRack(t *testing.T, size int) *rack {
	found := origins(t)
	i := slices.IndexFunc(found, func(p realorigin.Program) bool { return p.Kind == realorigin.SRS && p.IsAtLeast("6.0.156") })
	if i < 0 {
		t.Skip("the guide needs SRS 6 or later")
	}

	r := &rack{t: t, srs: found[i], lan: netns.New(t), size: size}
	r.clients = r.lan.Host(t)
	r.clients.SetIP(t, "192.0.2.9")
	r.secrets = strings.Fields(peertest.NewTerminal(t, r.clients).Shell(t, blocksUnder(t, hostsGuide, "Make two secrets")[0]))

	for i := range size {
		r.hosts = append(r.hosts, r.install(fmt.Sprint("peer", i+1)))
	}
	for _, h := range r.hosts {
		h.boot()
	}
	r.awaitWhole()

	return r
}

// install makes a host with a new address and an empty disk.
func (r *rack) install(name string) *rackHost {
	h := &rackHost{Host: r.lan.Host(r.t), rack: r, name: name, root: r.t.TempDir()}
	r.plugged++
	h.SetIP(r.t, fmt.Sprint("192.0.2.", 10+r.plugged))
	r.lan.Name(r.t, name, h.IP())

	h.run("mkdir -p /etc/srsx /etc/keepalived /etc/systemd/system /var/lib/srs; cp /usr/share/srsx/srsx.yaml /etc/srsx")
	h.follow(map[int]string{2: "The peer, with two hosts", 3: "The peer, with three hosts"}[r.size])
	h.follow("The origin")
	h.follow("The address")

	return h
}

func (h *rackHost) follow(heading string) {
	for _, block := range blocksUnder(h.rack.t, hostsGuide, heading) {
		if rest, isFile := strings.CutPrefix(block, "# add to "); isFile {
			block = "cat <<'END' >>" + rest + "END"
		}

		h.run(block)
	}
}

func (h *rackHost) start(commands string) *peertest.Process {
	r := h.rack
	own := strings.NewReplacer(
		"/etc/", h.root+"/etc/", "/var/lib/", h.root+"/var/lib/", "/usr/share/srsx", filepath.Join(peertest.Root(r.t), "docs/deploy"),
		"sudo systemctl", ":", "sudo ", "", "$(hostname)", h.name, "KEY", r.secrets[0], "TOKEN", r.secrets[1], "PEERS", hostAddresses,
	)
	path := strings.Join([]string{filepath.Dir(peertest.Binary()), os.Getenv("PATH"), "/usr/sbin"}, ":")

	return peertest.Run(r.t, peertest.Command{Host: h.Host, Dir: h.root, Path: "/bin/sh", Args: []string{"-ec", own.Replace(commands)}, Env: []string{"PATH=" + path}})
}

func (h *rackHost) run(commands string) string {
	p := h.start(commands)
	if p.Code(h.rack.t, time.Minute) != 0 {
		h.rack.t.Fatalf("%s: %s\n%s", h.name, commands, p.Output())
	}

	return p.Output()
}

// await repeats a command until its output matches a pattern.
func (h *rackHost) await(command, pattern string) {
	p := h.start("until " + command + " 2>&1 | tee output | grep -qE '" + pattern + "'; do cat output; sleep 1; done")
	p.Code(h.rack.t, 90*time.Second)
}

func (h *rackHost) boot() {
	h.SetIP(h.rack.t, h.IP())
	h.Configure(h.rack.t, "link set $DEV up")

	h.srs = h.start("nft -f /etc/origin.nft; cd /var/lib/srs; mkdir -p objs; exec '" + h.rack.srs.Path + "' -c /etc/srs.conf")
	h.keepalived = h.start("rm -f *.pid; exec keepalived --dont-fork --log-console --vrrp -f /etc/keepalived/keepalived.conf -p $PWD/main.pid -r $PWD/vrrp.pid")
	h.keepLog("srs", h.srs)
	h.keepLog("keepalived", h.keepalived)

	h.startPeer()
}

func (h *rackHost) startPeer() {
	h.srsx = h.start("exec srsx agent -config /etc/srsx/srsx.yaml -data-dir /var/lib/srsx -node $(hostname)")
	h.keepLog("srsx", h.srsx)
}

// keepLog saves all output of a program as an artifact. A failed test prints only its end, which is of a later event.
func (h *rackHost) keepLog(name string, p *peertest.Process) {
	t := h.rack.t
	file := logOf(t, fmt.Sprintf("%s-%s-%s", h.name, name, time.Now().Format("150405")))

	t.Cleanup(func() {
		err := os.WriteFile(file, []byte(p.Output()), 0o600)
		if err != nil {
			t.Error(err)
		}
	})
}

// losePower takes the link down first, so that no packet tells the others.
func (h *rackHost) losePower() {
	h.Configure(h.rack.t, "link set $DEV down")

	for _, p := range []*peertest.Process{h.srsx, h.keepalived, h.srs} {
		p.Kill()
	}
}

// shutDown stops the programs in the order of their units.
func (h *rackHost) shutDown() {
	h.stop(h.srsx)
	h.stop(h.keepalived, h.srs)
	h.Configure(h.rack.t, "link set $DEV down")
}

func (h *rackHost) stop(programs ...*peertest.Process) {
	for _, p := range programs {
		p.Signal(h.rack.t, syscall.SIGTERM)
	}

	for _, p := range programs {
		p.Code(h.rack.t, time.Minute)
	}
}

func (h *rackHost) hasAddress() bool { return strings.Contains(h.run("ip -4 addr"), sharedAddress) }

func (r *rack) awaitWhole() {
	for _, h := range r.hosts {
		h.await("curl -s 127.0.0.1:12025/readyz", `"ready": ?true`)
		h.await("srsx status", fmt.Sprintf("%d of %[1]d alive; the leader", r.size))
		h.await("srsx origin list | grep -cw up", strconv.Itoa(r.size))
	}

	waittest.Within(r.t, time.Minute, "a host has the address", func() bool { return slices.ContainsFunc(r.hosts, (*rackHost).hasAddress) })
}
