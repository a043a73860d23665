//go:build full

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// serverKind is a kind of configuration that operators have, with its clients.
//
// A client is "HOST VERB ADDRESS [OPTION...]". HOST is inside or outside. The verbs are play, publish, get, whep and ask
// (for CORS), and "!" before one means that the server refuses it. A publisher's option is the address at which the inside
// host then plays. Texts may name the hosts as SERVER, INSIDE and OUTSIDE.
type serverKind struct {
	name    string
	product realorigin.Kind
	since   string            // the version of SRS that it needs
	files   map[string]string // "main" is the server's own
	flags   string            // of adopt

	encoder string   // the address of a stream that runs all the time
	clients []string // they get the same before and after the switch
	direct  []string // they try the ports of the moved server
}

// Each client gets the same from the server alone, behind a peer, and from a second origin after the first has died.
func TestAdoptedServersKeepTheirClients(t *testing.T) {
	t.Parallel()

	forEachServer(t, func(t *testing.T, program realorigin.Program, kind serverKind, clip string) {
		t.Helper()
		newAdoption(t, program, kind, clip).switchOver()
	})
}

// forEachServer runs a subtest for each kind of configuration that an installed origin can have.
func forEachServer(t *testing.T, test func(t *testing.T, program realorigin.Program, kind serverKind, clip string)) {
	t.Helper()

	programs, missing := realorigin.Find(t)
	clip := tinyClip(t)
	ran := false

	for _, program := range programs {
		for _, kind := range serverKinds {
			if kind.product != program.Kind || (kind.since != "" && !program.IsAtLeast(kind.since)) {
				continue
			}

			ran = true
			t.Run(program.Name+"/"+kind.name, func(t *testing.T) {
				t.Parallel()
				test(t, program, kind, clip)
			})
		}
	}

	if !ran {
		t.Skip("adopt needs one of these origins:", missing)
	}
}

func tinyClip(t *testing.T) string {
	t.Helper()

	clip := filepath.Join(t.TempDir(), "clip.flv")
	peertest.Shell(t, t.TempDir(), "ffmpeg -v error -f lavfi -i testsrc2=s=96x64:r=10 -f lavfi -i sine -t 20 "+
		"-c:v libx264 -preset ultrafast -g 5 -pix_fmt yuv420p -c:a aac -b:a 16k "+clip)

	return clip
}

// adoption is the hosts of one test.
type adoption struct {
	t       *testing.T
	program realorigin.Program
	kind    serverKind
	clip    string

	lan            *netns.Network
	hosts          map[string]*netns.Host
	names          *strings.Replacer
	server, second peertest.Terminal
	ext            string // of the server's file
	round          int    // each has its own names for publishers

	mu    sync.Mutex
	calls []map[string]any // of the hook; guarded by mu
}

func newAdoption(t *testing.T, program realorigin.Program, kind serverKind, clip string) *adoption {
	t.Helper()

	a := &adoption{t: t, program: program, kind: kind, clip: clip, lan: netns.New(t), hosts: make(map[string]*netns.Host)}
	a.ext = map[realorigin.Kind]string{realorigin.SRS: ".conf", realorigin.MediaMTX: ".yml"}[program.Kind]

	names := []string{"CLIP", clip, "FFMPEG", toolPath(t, "ffmpeg")}
	for _, name := range []string{"server", "second", "inside", "outside"} {
		a.hosts[name] = a.lan.Host(t)
		names = append(names, strings.ToUpper(name), a.hosts[name].IP())
	}
	a.names = strings.NewReplacer(names...)

	a.server = a.install(a.hosts["server"])
	a.second = a.install(a.hosts["second"])
	a.serveHook()

	return a
}

// install gives a host the files of the kind, and a certificate.
func (a *adoption) install(host *netns.Host) peertest.Terminal {
	desk := peertest.NewTerminal(a.t, host)
	desk.Shell(a.t, "mkdir objs")
	tlstest.NewCA(a.t).IssueRSA(a.t, filepath.Join(desk.Dir, "both.pem"), "media.example")

	for name, text := range a.kind.files {
		if a.program.IsAtLeast("8.0") { // it needs this key, which earlier versions refuse
			text = strings.ReplaceAll(text, "auth { enabled on;", "auth { enabled on; type basic;")
		}

		path := filepath.Join(desk.Dir, strings.Replace(name, "main", "main"+a.ext, 1))
		_ = os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(a.names.Replace(text)+"\n"), 0o600); err != nil {
			a.t.Fatal(err)
		}
	}

	return desk
}

// serveHook admits clients with the parameter pass, and at /by-address also the inside host. At /by-login it admits
// that host and anna, but only to the path cam.
func (a *adoption) serveHook() {
	listener, err := a.hosts["inside"].Listen(a.t.Context(), "tcp", ":8085")
	if err != nil {
		a.t.Fatal(err)
	}

	answer := func(w http.ResponseWriter, r *http.Request) {
		var call map[string]any
		_ = json.NewDecoder(r.Body).Decode(&call)

		a.mu.Lock()
		a.calls = append(a.calls, call)
		a.mu.Unlock()

		isInside := call["ip"] == a.hosts["inside"].IP()
		isKnown := r.URL.Path == "/by-address" && isInside
		isAdmitted := isKnown || strings.Contains(fmt.Sprint(call["param"], call["query"]), "pass=yes")
		if r.URL.Path == "/by-login" {
			isAnna := call["user"] == "anna" && call["password"] == "yes"
			isAdmitted = call["path"] == "cam" && (isInside || isAnna)
		}

		if !isAdmitted {
			w.WriteHeader(http.StatusForbidden)
		}

		_, _ = fmt.Fprint(w, 0)
	}

	app := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(answer), ReadHeaderTimeout: stepTimeout}}
	app.Start()
	a.t.Cleanup(app.Close)
}

func (a *adoption) switchOver() {
	t := a.t
	main := filepath.Join(a.server.Dir, "main"+a.ext)

	alone := a.startServer(a.server, main)
	encoder := a.startEncoder("inside", a.kind.encoder)
	a.requireClients("alone", a.kind.clients)
	encoder.Kill()
	alone.Kill()

	// The second origin gets a copy, and the first one the printed changes.
	adopt := "srsx adopt " + main + " " + a.kind.flags
	entry := a.server.Shell(t, a.names.Replace(adopt+" -origin-ip SECOND -peers SERVER -copy "+a.second.Dir+"/copy"+a.ext+" 2>/dev/null | tail -n 1"))
	a.server.Shell(t, adopt+" -o srsx.yaml >report; patch -d / -p1 <report")

	first := a.startServer(a.server, main)
	peer := a.server.Agent(t, "peer", "srsx agent -config srsx.yaml")
	encoder = a.startEncoder("inside", a.kind.encoder)
	a.requireClients("behind a peer", slices.Concat(a.kind.clients, a.kind.direct))
	if findings := a.server.Shell(t, "srsx doctor || true"); strings.Contains(findings, "behind a peer") {
		t.Errorf("doctor misses something:\n%s", findings)
	}

	a.startServer(a.second, "copy"+a.ext)
	a.server.Shell(t, "cat >>srsx.yaml <<'END'\n"+entry+"END\nsrsx reload")
	peer.AwaitOrigins(t, 2)
	first.Kill()
	a.requireClients("at the second origin", a.kind.clients)

	select {
	case <-encoder.Done():
		t.Error("the encoder has lost its connection")
	default:
	}
}

// startServer waits until a server has opened its ports.
func (a *adoption) startServer(desk peertest.Terminal, file string) *peertest.Process {
	args := []string{file}
	if a.program.Kind == realorigin.SRS {
		args = []string{"-c", file}
	}

	server := peertest.Run(a.t, peertest.Command{Host: desk.Host, Dir: desk.Dir, Path: a.program.Path, Args: args, Env: desk.Env})
	lastStep := regexp.MustCompile(`\[SRT\] (listener opened|started)|signal installed`)
	waittest.Within(a.t, stepTimeout, "the server runs", func() bool { return lastStep.MatchString(server.Output()) })

	return server
}

func (a *adoption) startEncoder(host, address string) *peertest.Process {
	address = a.fillIn(address)
	format := map[bool]string{true: "mpegts", false: "flv"}[strings.HasPrefix(address, "srt:")]

	return peertest.Run(a.t, peertest.Command{Host: a.hosts[host], Path: "ffmpeg", Args: []string{
		"-nostdin", "-v", "error", "-re", "-stream_loop", "-1", "-i", a.clip, "-c", "copy", "-f", format, address,
	}})
}

func (a *adoption) fillIn(text string) string {
	return strings.ReplaceAll(a.names.Replace(text), "NEW", fmt.Sprint("new", a.round))
}

// requireClients tries the admitted clients first, so that a refusal cannot come from a stream that is not there yet.
func (a *adoption) requireClients(when string, clients []string) {
	a.round++

	var refused []*peertest.Process
	for _, wantsRefusal := range []bool{false, true} {
		for _, client := range clients {
			words := strings.Fields(a.fillIn(client))
			host, verb := words[0], strings.TrimPrefix(words[1], "!")

			switch {
			case wantsRefusal != (verb != words[1]):
				continue
			case verb == "publish" && wantsRefusal:
				refused = append(refused, a.startEncoder(host, words[2]))
			case verb == "publish":
				a.requirePublishes(when+": "+client, host, words[2], words[3])
			case wantsRefusal && a.isServed(host, verb, words[2:]):
				a.t.Errorf("%s: %s is served", when, client)
			case !wantsRefusal:
				a.awaitServed(when+": "+client, host, verb, words[2:])
			}
		}
	}

	for _, encoder := range refused {
		encoder.Code(a.t, stepTimeout) // one that is admitted never ends
	}
}

func (a *adoption) requirePublishes(what, host, address, playedAt string) {
	encoder := a.startEncoder(host, address)
	defer encoder.Kill()

	a.awaitServed(what, "inside", "play", []string{playedAt})
}

func (a *adoption) awaitServed(what, host, verb string, args []string) {
	for deadline := time.Now().Add(stepTimeout); !a.isServed(host, verb, args); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			a.t.Fatal(what, "is not served")
		}
	}
}

// whepOffer asks for H.264. It gets an answer, and no media flows.
var whepOffer = strings.Join([]string{
	"v=0", "o=- 1 1 IN IP4 0.0.0.0", "s=-", "t=0 0", "a=group:BUNDLE 0", "m=video 9 UDP/TLS/RTP/SAVPF 96", "c=IN IP4 0.0.0.0", "a=mid:0",
	"a=ice-ufrag:abcd", "a=ice-pwd:" + strings.Repeat("p", 24), "a=fingerprint:sha-256 AA" + strings.Repeat(":AA", 31), "a=setup:actpass",
	"a=recvonly", "a=rtcp-mux", "a=rtpmap:96 H264/90000", "a=fmtp:96 level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f", "",
}, "\r\n")

// isServed runs a client once. args are its address and its options.
func (a *adoption) isServed(host, verb string, args []string) bool {
	line := []string{"curl", "-fskL", "-o", "/dev/null", "-w", "served"}
	switch verb {
	case "play":
		line = strings.Fields("ffprobe -v error -analyzeduration 100000 -probesize 5000 -select_streams v -read_intervals %+#3 -show_entries packet=pts -of csv")
	case "ask":
		line = []string{"curl", "-fsk", "-X", "OPTIONS", "-o", "/dev/null", "-w", "%header{access-control-allow-origin}"}
	case "whep":
		line = append(line, "-H", "Content-Type: application/sdp", "--data-binary", whepOffer)
	}

	ctx, cancel := context.WithTimeout(a.t.Context(), stepTimeout)
	defer cancel()

	var out strings.Builder
	cmd := exec.CommandContext(ctx, line[0], slices.Concat(line[1:], args[1:], args[:1])...)
	cmd.Stdout = &out
	err := a.hosts[host].Start(cmd)
	if err != nil {
		a.t.Fatal(err)
	}

	err = cmd.Wait()
	if ctx.Err() != nil {
		a.t.Fatal(host, verb, args, "gets neither media nor a refusal")
	}

	return err == nil && out.Len() > 0
}

// The peer first stands before an SRS edge, and then replaces it, as the guide says.
func TestAdoptedEdgeOfAnOriginClusterRetires(t *testing.T) {
	t.Parallel()

	programs, _ := realorigin.Find(t)
	at := slices.IndexFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.SRS })
	if at < 0 {
		t.Skip("this needs SRS: set SRS_BIN")
	}

	a := newAdoption(t, programs[at], originCluster, tinyClip(t))
	a.startServer(a.second, "a.conf")
	a.startServer(a.second, "b.conf")
	a.startEncoder("inside", "rtmp://SECOND:19350/live/a")
	a.startEncoder("inside", "rtmp://SECOND:19351/live/b")

	edge := a.startServer(a.server, "main.conf")
	a.requireClients("alone", a.kind.clients)
	edge.Kill()

	report := a.server.Shell(t, "srsx adopt main.conf -o srsx.yaml -copy origin.conf")
	edge = a.startServer(a.server, "origin.conf")
	peer := a.server.Agent(t, "peer", "srsx agent -config srsx.yaml")
	a.requireClients("behind a peer", a.kind.clients)
	peer.Kill()
	edge.Kill()

	entries := regexp.MustCompile(`\{id: [^=]*\}`).FindString(strings.Join(strings.Fields(report), " "))
	a.server.Shell(t, "sed -i '$d' srsx.yaml; echo '  ["+entries+"]\nrole: both' >>srsx.yaml")
	a.server.Agent(t, "peer", "srsx agent -config srsx.yaml")
	a.requireClients("without the edge", a.kind.clients)
}
