//go:build full

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

const srsAtThePeer = "### SRS on the peer's host"

// setUp is what one guide leads to.
type setUp struct {
	name   string
	origin realorigin.Program
	// build follows the guide. It returns the commands that open its origins by mistake, if those can be opened.
	build func(*reader) (mistake string)
}

// setUps has each guide with each origin of this machine. The tests of docs/deploy read the files for containers.
func setUps(t *testing.T) []setUp {
	all := []setUp{{name: "demo", build: (*reader).startDemo}, {name: "dev", build: (*reader).startDevPeer}}

	programs, _ := realorigin.Find(t)
	for _, p := range programs {
		if p.Kind != realorigin.Nginx {
			all = append(all, setUp{"behind-a-peer", p, (*reader).buildTwoOrigins})
		}
		if p.Kind == realorigin.MediaMTX || (p.Kind == realorigin.SRS && p.IsAtLeast("7.0.67")) {
			all = append(all, setUp{"one-host", p, (*reader).buildOneHost})
		}
		if p.Kind == realorigin.Nginx || (p.Kind == realorigin.SRS && p.IsAtLeast("6.0.156")) {
			all = append(all, setUp{"two-hosts", p, (*reader).buildTwoHosts})
		}
	}

	return all
}

func TestGuidesLeaveNothingToAStranger(t *testing.T) {
	t.Parallel()

	for _, s := range setUps(t) {
		t.Run(s.name+"/"+s.origin.Name, func(t *testing.T) {
			t.Parallel()

			r := newReader(t, s.origin)
			mistake := s.build(r)
			r.beginPrivateShow()
			outsider := newStranger(r)

			for _, name := range r.peers() {
				if findings, _ := r.at(name).try(t, "srsx doctor"); strings.Contains(findings, "open origins") {
					t.Errorf("%s gives a false alarm:\n%s", name, findings)
				}
			}

			if gains := outsider.tryEveryPort(t); len(gains) > 0 {
				t.Fatalf("the stranger gets in:\n%s", strings.Join(gains, "\n"))
			}

			if mistake != "" {
				r.requireMistakeIsFound(mistake, outsider)
			}
		})
	}
}

// beginPrivateShow takes the rules of the guide. A guest must get the show at each peer.
func (r *reader) beginPrivateShow() {
	r.open("docs/guides/protect-streams.md")
	r.follow("## Rules")
	r.publish("rtmp://peer1:11935/" + privateShow)
	r.follow("## Signed addresses")

	ticket := r.copyOut(`rtmp://\S+(\?\S+)`)
	for _, name := range r.peers() {
		r.at(name).awaitPicture(r.t, "rtmp://"+name+":11935/"+privateShow+ticket)

		if r.origin.Kind == realorigin.SRS {
			r.at(name).awaitPicture(r.t, "http://"+name+":18080/"+privateShow+".ts"+ticket)
		}
	}
}

// requireMistakeIsFound is also the control: it shows that the stranger's ways lead into an open origin.
func (r *reader) requireMistakeIsFound(mistake string, outsider *stranger) {
	t := r.t
	for _, m := range r.machines {
		m.run(t, mistake)
	}

	peer := r.at("peer1")
	peer.await(t, "srsx status", "Something needs attention...\n...open origins...")

	waittest.Within(t, stepTimeout, "the stranger plays at an open origin", func() bool {
		gains := outsider.tryEveryPort(t)
		t.Logf("after the mistake:\n%s", strings.Join(gains, "\n"))

		return slices.ContainsFunc(gains, func(gain string) bool { return strings.HasSuffix(gain, ":1935 plays by RTMP") })
	})

	peer.run(t, "echo 'private-origins: true' >>/etc/srsx/srsx.yaml; systemctl reload srsx")
	peer.await(t, "srsx doctor | grep -c 'open origins'", "0")
}

const (
	withoutFirewall  = "nft flush ruleset"
	withoutAddresses = "[ ! -e mediamtx.yml ] || sed -i /ips:/d mediamtx.yml"
)

func (r *reader) startDemo() string {
	r.open(firstStreamGuide)
	r.follow("## Start the demo")
	r.at("peer1").awaitPicture(r.t, "http://127.0.0.1:18080/live/demo.flv")

	return ""
}

func (r *reader) startDevPeer() string {
	r.at("peer1").leaveRunning(r.t, "srsx agent -dev")
	r.awaitOrigins(1)

	return ""
}

func (r *reader) buildTwoOrigins() string {
	r.open(originsGuide)
	r.bootOrigins()
	r.follow("## Start the peer")
	r.startOrigins()
	r.awaitOrigins(2)

	if r.origin.Kind == realorigin.MediaMTX {
		return withoutAddresses
	}

	return withoutFirewall
}

// buildOneHost changes only the secret in the origin's file.
func (r *reader) buildOneHost() string {
	r.open(originsGuide)
	r.follow("## Start the peer")
	defer r.awaitOrigins(1)

	if r.origin.Kind == realorigin.SRS {
		r.trimSRSConf("/usr/share/srsx/srs.conf")
		r.follow(srsAtThePeer)

		return ""
	}

	const entry = `{id: own, address: 127.0.0.1, api_auth: "srsx:TOKEN", rtmp: [1935], http: [8888], api: [8889, 9997], srt: [8890]}`

	peer := r.at("peer1")
	peer.leaveRunning(r.t, r.fillIn("sed 's|SET A PASSWORD|TOKEN|' /usr/share/srsx/mediamtx.yml >mediamtx.yml; mediamtx mediamtx.yml"))
	peer.await(r.t, "ss -Hltn sport = :9997 | wc -l", "1")
	peer.run(r.t, r.fillIn("echo 'origins: ["+entry+"]' >shared.yaml; srsx config apply shared.yaml"))

	return withoutAddresses
}

// buildTwoHosts leaves out the shared address, which the whole hosts of test/real have. nginx-rtmp takes the place of SRS
// behind the same firewall.
func (r *reader) buildTwoHosts() string {
	const unitCommands = `sed -n 's/^%s=+\?//p' /etc/systemd/system/srs.service | sh -e`

	t := r.t
	r.at("peer1")
	r.at("peer2")
	r.namePeers()

	r.open("docs/guides/hosts.md")
	r.follow("## Make two secrets")
	r.values["KEY"] = strings.Fields(r.printed)[0]
	r.values["TOKEN"] = strings.Fields(r.printed)[1]

	r.usual = r.peers()
	r.follow("### The peer, with two hosts")
	r.follow("### The origin")
	r.usual = r.usual[:1]

	for _, name := range r.peers() {
		m := r.at(name)
		m.run(t, "systemctl start srsx; "+fmt.Sprintf(unitCommands, "ExecStartPre"))

		if r.origin.Kind == realorigin.SRS {
			m.leaveRunning(t, fmt.Sprintf(unitCommands, "ExecStart"))
		} else {
			r.startNginx(m)
		}
	}
	r.awaitOrigins(2)

	return withoutFirewall
}

func (r *reader) startNginx(m *machine) {
	config := realorigin.NginxConfig{RTMP: "application paid { live on; }"}.String()
	config = strings.NewReplacer("{rtmp}", "1935", "{dir}", m.home).Replace(config)
	if err := os.WriteFile(filepath.Join(m.home, "nginx.conf"), []byte(config), 0o600); err != nil {
		r.t.Fatal(err)
	}

	peertest.Run(r.t, peertest.Command{Host: m, Dir: m.home, Path: r.origin.Path, Args: []string{"-p", ".", "-c", "nginx.conf"}})
	m.leaveRunning(r.t, "PROCESS=nginx INTERVAL=2 IP="+m.IP()+" TOKEN="+r.values["TOKEN"]+" sh /usr/share/srsx/register-origin.sh")
}

func (r *reader) awaitOrigins(count int) {
	r.at("peer1").await(r.t, "srsx origin list | grep -cw up", strconv.Itoa(count))
}
