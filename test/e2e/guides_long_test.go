//go:build full && linux && long

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

const (
	clusterGuide = "docs/guides/cluster.md"

	camAddress = "rtmp://peer1:11935/live/cam"
	camWidth   = 320 // of the guides' test picture
)

func TestGuidesFirstStream(t *testing.T) {
	t.Parallel()

	const byOBS, byFFmpeg = "## Publish with OBS", "## Or publish with ffmpeg"
	for _, encoder := range []string{"OBS", "ffmpeg"} {
		t.Run(encoder, func(t *testing.T) {
			heavy(t)
			r := newReader(t, realorigin.Program{})
			m := r.at("peer1")

			r.open(firstStreamGuide)
			r.follow("## Start the demo")
			m.awaitPicture(t, "http://127.0.0.1:18080/live/demo.flv")

			if encoder == "OBS" {
				key := regexp.MustCompile("Stream Key \\| `(.+)`").FindStringSubmatch(sectionOf(t, r.page, byOBS))[1]
				obsAt(t, m.Host, r.addresses(byOBS)[0], key)
			} else {
				r.follow(byFFmpeg)
			}

			r.follow("## Watch it")
			m.awaitPicture(t, r.addresses("## Watch it")...)
			r.watchInBrowser("## Watch it")
			r.finish(byFFmpeg)
		})
	}
}

func TestGuidesClusterOnOneMachine(t *testing.T) {
	t.Parallel()

	r := newReader(t, realorigin.Program{})
	m := r.at("peer1")

	r.open(clusterGuide)
	peers := r.follow("## On one machine")[0]
	m.await(t, "srsx doctor", "ok quorum: 3 of 3 ...")
	m.awaitPicture(t, r.addresses("## On one machine")...)

	if err := syscall.Kill(-peers.PID(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	m.await(t, "ss -Hltn | wc -l", "0")
}

// Each guide starts from what the earlier ones have left.
func TestGuidesInOrder(t *testing.T) {
	t.Parallel()

	withEachOrigin(t, func(r *reader) {
		heavy(r.t)

		r.at("peer2") // the origins let in the peers that the reader plans
		r.at("peer3")

		origins, encoder := r.putOriginsBehindAPeer()
		r.watchInBrowser("## Check it")
		encoder.Kill()
		r.formCluster()
		r.upgradeOrigins(origins)
		r.protectStreams()
		r.addBackupEncoder()
		r.addEdge()
		r.findStutter()
	})
}

// watchInBrowser opens the player page of peer1 that the text under a heading names.
func (r *reader) watchInBrowser(heading string) {
	peer := r.at("peer1")
	link := regexp.MustCompile(`(:\d+)(/\?stream=[\w/]+)`).FindStringSubmatch(sectionOf(r.t, r.page, heading))

	r.t.Run("browser", func(t *testing.T) {
		// The browser is outside the hosts' network.
		forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: peer.IP() + link[1]})
		forward.Transport = &http.Transport{DialContext: peer.DialContext, DisableKeepAlives: true}
		front := httptest.NewServer(forward)
		t.Cleanup(front.Close)

		b := newTab(t)
		b.open(front.URL + link[2])
		b.seesMorePictures()
	})
}

// formCluster leaves live/cam running.
func (r *reader) formCluster() {
	r.open(clusterGuide)
	defer r.finish("## On one machine")

	r.at("peer1").run(r.t, "srsx key create live/kept")
	r.follow("## Start the cluster")
	r.follow("## Check it")
	r.requireContentDoctor()
	r.at("peer3").await(r.t, "srsx key list", "... live/kept ...")

	r.publish(camAddress)
	address := r.addresses("## Check it")[0]
	r.at("peer1").awaitPicture(r.t, address)
	sees := r.at("peer1").keepWatching(r.t, address)
	sees(camWidth)

	r.follow("## Lose a peer")
	sees(camWidth)
	r.requireContentDoctor()
}

func (r *reader) upgradeOrigins(origins []*peertest.Process) {
	const byScript = "## Upgrade all with a script"
	r.open(upgradeGuide)
	defer r.finish(byScript)
	peer := r.at("peer1")

	start := commandBlocks(r.t, originsGuide, r.originHeading())[1]
	restart := func(i int) {
		host := r.at(fmt.Sprint("origin-", i+1))
		origins[i].Kill()
		host.await(r.t, "ss -Hltn | wc -l", "0")
		origins[i] = host.leaveRunning(r.t, start)
	}

	// The guide has the stream at origin-1.
	peer.run(r.t, "srsx origin drain origin-2 -wait; srsx origin ready origin-2")
	sees := peer.keepWatching(r.t, camAddress)
	sees(camWidth)

	r.follow("## Drain one origin")
	restart(0)
	r.follow("## Upgrade it and put it back")
	sees(camWidth)

	loop := peer.leaveRunning(r.t, commandBlocks(r.t, r.page, byScript)[0])
	for i, name := range []string{"origin-1", "origin-2"} {
		waittest.Within(r.t, stepTimeout, "the turn of "+name, func() bool { return strings.Contains(loop.Output(), "ssh "+name) })
		restart(i)
		peer.run(r.t, "touch "+name+".done")
	}

	loop.Code(r.t, stepTimeout)
	peer.await(r.t, "srsx origin list", "origin-1 up 1 ...\norigin-2 up 0 ...")
	sees(camWidth)
}

func (r *reader) addBackupEncoder() {
	const slate, main, backup = 640, 320, 256 // the widths of their pictures
	r.open("docs/guides/backup-encoder.md")
	defer r.finish()
	peer := r.at("peer1")

	r.follow("## Create the channel")
	address := r.addresses("## Create the channel")[0]
	peer.awaitPicture(r.t, address)
	sees := peer.keepWatching(r.t, address)
	sees(slate)

	encoders := r.follow("## Start both encoders")
	sees(main)

	encoders[0].Kill()
	r.follow("## Let one fail")
	sees(backup)
	encoders[0] = peer.leaveRunning(r.t, commandBlocks(r.t, r.page, "## Start both encoders")[0])
	sees(main)

	r.follow("## Switch by hand")
	sees(backup)
	r.follow("### Switch back")
	sees(main)

	encoders[0].Kill()
	encoders[1].Kill()
	sees(slate)
}

func (r *reader) addEdge() {
	r.open("docs/guides/edges.md")
	defer r.finish()
	peer := r.at("peer1")

	r.follow("## Add an edge")
	r.values["SECRET"] = r.copyOut(`(sxe_\w+)`)
	r.follow("## Start an edge")
	address := r.addresses("## Start an edge")[0]
	peer.awaitPicture(r.t, address)
	peer.keepWatching(r.t, address)(camWidth)
	sees := peer.keepWatching(r.t, address)
	r.follow("### Check it")

	r.follow("## Redirect viewers")
	sees(camWidth)

	// The first address has no peer, as after a failure.
	r.lan.Name(r.t, "live.example.com", r.at("origin-1").IP(), r.at("peer2").IP(), r.at("peer3").IP())
	r.follow("## Use one address")
	peer.awaitPicture(r.t, r.addresses("## Use one address")...)

	r.follow("## Take an edge out")
}

func (r *reader) findStutter() {
	r.open("docs/guides/find-a-stutter.md")
	defer r.finish()

	r.follow("## Make a stream stutter")
	r.follow("## Find the stream")
	r.follow("## Find the cause")
}
