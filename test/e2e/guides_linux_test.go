//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

func TestReadmeLeadsToAnEncryptedCluster(t *testing.T) {
	t.Parallel()

	withEachOrigin(t, func(r *reader) {
		const heading = "## From one peer to a cluster"

		t := r.t
		first := r.at("peer1")
		r.at("peer2")
		r.at("peer3")
		r.bootOrigins()
		first.run(t, "umask 077; srsx keygen >key; openssl rand -hex 16 >token; scp key token peer2:; scp key token peer3:")
		r.values["TOKEN"] = strings.TrimSpace(first.run(t, "cat token"))

		r.open("README.md")
		r.follow(heading)
		r.finish("# srsx") // TestMakeRunPlaysTheClip has that
		addresses := r.addresses(heading)
		first.await(t, "srsx doctor", "ok quorum: 3 of 3 voters are alive, 2 are needed; ... leads")

		r.open(originsGuide)
		r.startOrigins()
		first.await(t, "srsx doctor", "ok origins: 2 of 2 take new streams")

		r.publish(addresses[0])
		first.awaitPicture(t, addresses[1])
		r.requireContentDoctor()
	})
}

// TestGuidesInOrder, which is long, follows all guides.
func TestGuidesAtOnePeer(t *testing.T) {
	t.Parallel()

	withEachOrigin(t, func(r *reader) {
		r.putOriginsBehindAPeer()
		r.protectStreams()
	})
}

// publish sends the first guide's test picture to another address.
func (r *reader) publish(address string) *peertest.Process {
	r.t.Helper()

	command, _, _ := strings.Cut(commandBlocks(r.t, firstStreamGuide, "## Or publish with ffmpeg")[0], "rtmp://")
	return r.at("peer1").leaveRunning(r.t, command+address)
}

// requireContentDoctor accepts only warnings about the host's tuning, which a test must not change.
func (r *reader) requireContentDoctor() {
	r.t.Helper()

	const otherFindings = `srsx doctor >findings; grep -vE '^(ok| |unknown +behind a peer:|warn +(clock|descriptors|net\.core\.\w+):)' findings || echo content`
	for _, name := range []string{"peer1", "peer2", "peer3"} {
		r.at(name).await(r.t, otherFindings, "content")
		r.at(name).await(r.t, "srsx members", "NAME ... INSECURE\n"+name+" ... no")
	}
}

// putOriginsBehindAPeer leaves origin-1, origin-2 and the encoder of live/cam running.
func (r *reader) putOriginsBehindAPeer() (origins []*peertest.Process, encoder *peertest.Process) {
	r.open(originsGuide)
	defer r.finish("## With SRS", srsAtThePeer, "## With MediaMTX")

	r.bootOrigins()
	r.follow("## Start the peer")
	origins = r.startOrigins()
	encoder = r.follow("## Check it")[0]
	r.at("peer1").awaitPicture(r.t, r.addresses("## Check it")...)

	return origins, encoder
}

// bootOrigins must come before a peer starts. Go reads /etc/hosts again only after 5 s, so
// a running peer would not find the new names at once.
func (r *reader) bootOrigins() {
	r.at("origin-1")
	r.at("origin-2")
}

// startOrigins returns when both origins listen. A peer counts a listed origin as up before that.
func (r *reader) startOrigins() []*peertest.Process {
	r.trimSRSConf("/usr/share/srsx/srs.conf")
	r.namePeers()
	origins := r.follow(r.originHeading())

	for _, name := range []string{"origin-1", "origin-2"} {
		r.at(name).await(r.t, "ss -Hltn sport = :1935 | grep -q . && echo listens", "listens")
	}

	return origins
}

// namePeers gives PEERS the addresses of the peers that have booted.
func (r *reader) namePeers() {
	var addresses []string
	for _, name := range r.peers() {
		addresses = append(addresses, r.at(name).IP())
	}

	r.values["PEERS"] = strings.Join(addresses, ", ")
}

func (r *reader) originHeading() string {
	if r.origin.Kind == realorigin.SRS {
		return "## With SRS"
	}
	return "## With MediaMTX"
}

func (r *reader) protectStreams() {
	r.open("docs/guides/protect-streams.md")
	defer r.finish()
	peer := r.at("peer1")

	r.follow("## Stream keys")
	r.values["ID"] = r.copyOut(`ID +(\w+)`)
	keyed := r.publish(r.copyOut(`Server +(\S+)`) + "/" + r.copyOut(`Stream Key +(\S+)`))
	peer.awaitPicture(r.t, "rtmp://peer1:11935/live/studio")

	r.follow("### Revoke a key")
	keyed.Code(r.t, stepTimeout)
	r.requireRefused("rtmp://peer1:11935/live/studio")

	r.follow("## Rules")
	r.follow("## Signed addresses")
	signed := r.copyOut(`(rtmp://\S+)`)
	r.follow("### Keep guests in when the encoder stops for a moment")

	r.serveHook("banned")
	r.follow("## Hooks")
	r.requireRefused("rtmp://peer1:11935/live/banned")

	film := r.publish("rtmp://peer1:11935/paid/film")
	peer.awaitPicture(r.t, signed)
	film.Kill()
}

func (r *reader) requireRefused(address string) {
	r.t.Helper()

	encoder := r.publish(address)
	waittest.Within(r.t, stepTimeout, address+" is refused", func() bool { return strings.Contains(encoder.Output(), "not allowed") })
}

// serveHook runs the application that the page's hook names. It admits all streams but one.
func (r *reader) serveHook(refused string) {
	r.t.Helper()

	listener, err := r.app.Listen(r.t.Context(), "tcp", ":8085")
	if err != nil {
		r.t.Fatal(err)
	}

	answer := func(w http.ResponseWriter, request *http.Request) {
		var call struct{ Stream string }
		if json.NewDecoder(request.Body).Decode(&call) != nil || call.Stream == refused {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = fmt.Fprint(w, 0)
	}

	app := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(answer), ReadHeaderTimeout: stepTimeout}}
	app.Start()
	r.t.Cleanup(app.Close)
}

func TestGuidesAdoptARunningServer(t *testing.T) {
	t.Parallel()

	withEachOrigin(t, func(r *reader) {
		t := r.t
		peer := r.at("peer1")
		r.values["PEER"] = peer.IP()
		r.values["ORIGIN"] = r.at("origin-2").IP()
		r.at("origin-2").run(t, "mkdir objs")
		peer.run(t, "mkdir conf objs; echo '"+inForeground+"listen 1935; vhost __defaultVhost__ { }' >conf/srs.conf; echo 'paths: {all_others: }' >mediamtx.yml")

		r.open("docs/guides/adopt.md")
		defer r.finish()

		inOwnWords := strings.NewReplacer()
		if r.origin.Kind == realorigin.MediaMTX { // as the page says
			inOwnWords = strings.NewReplacer("conf/srs.conf", "mediamtx.yml", ".conf", ".yml", "srs -c", "mediamtx")
		}
		for i, b := range r.unread {
			r.unread[i].text = inOwnWords.Replace(b.text)
		}

		r.follow("## Plan the switch")
		first := r.follow("## Switch")[0]
		address := r.addresses("## Check it")[0]
		encoder := r.publish(address)
		r.follow("## Check it")

		r.follow("## Add a second origin")
		first.Kill()
		peer.awaitPicture(t, address)
		encoder.Kill()

		r.follow("## Go back")
		old := peer.leaveRunning(t, inOwnWords.Replace("srs -c conf/srs.conf"))
		peer.await(t, "ss -Hltn | grep -c :1935", "1")
		old.Kill()
		peer.await(t, "ss -Hltn | wc -l", "0")

		r.follow("## From SRS's proxy")
		peer.await(t, "curl -s 127.0.0.1:8080/api/v1/versions", "...srsx...")
	})
}
