//go:build full

package real

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// outputKey is the secret in the addresses of the outputs.
const outputKey = "k3y-0f-the-0utput"

// A viewer of this server is cut when its publisher leaves.
const outputApp = "application live { live on; idle_streams off; }"

// The first output accepts connections and never answers.
const channelConfig = `
channels:
  - name: ` + channelName + `
    inputs: [` + mainInput + `, ` + backupInput + `, {file: %q}]
    outputs: ["rtmp://%s/live/` + outputKey + `", "rtmp://%s/live/` + outputKey + `"]
`

// channelShow is one run of a plan. The first two peers may run the channel and take the main encoder.
// The third has the viewers and the backup encoder, and nothing happens to it.
type channelShow struct {
	*performance // for its stage, notes and waits; it has no clients

	plan         plan
	inputs       inputState
	slateFile    string
	main, backup *liveEncoder
	watchers     []*watcher
	output       *realorigin.Origin
	restream     *watcher // at the output's server
	acts         []act
	stopClients  func()

	mu          sync.Mutex
	unpublished []time.Time // guarded by mu; when an origin reported the end of the channel
}

// mix is the judge of all channel shows, because decoding the clips is costly.
var mix struct {
	sync.Once
	*judge.Mix
}

func inputClips(t *testing.T) (main, backup, slate *clips.Clip) {
	return clips.Make(t, clips.Plain(), encoderLoop), clips.Make(t, clips.Backup(), encoderLoop), clips.Make(t, clips.Slate(), 2*time.Second)
}

func mixOf(t *testing.T) *judge.Mix {
	mix.Do(func() {
		main, backup, slate := inputClips(t)
		mix.Mix = judge.NewMix(t, main, backup, slate)
	})
	return mix.Mix
}

// startChannelShow returns when all viewers see the main encoder.
func startChannelShow(t *testing.T, p plan) *channelShow {
	main, backup, slate := inputClips(t)
	b := &channelShow{plan: p, slateFile: writeMP4(t, slate)}
	b.output = realorigin.Start(t, realorigin.NginxProgram(), realorigin.NginxConfig{RTMP: outputApp, Log: logOf(t, "output") + " info"}.String())
	hooks := httptest.NewServer(http.HandlerFunc(b.onUnpublish))
	t.Cleanup(hooks.Close)
	s := &show{
		origin: p.origin, deployment: p.deployment, clip: mainClip, encoder: rtmp, hooks: hooks.URL + "/unpublish", shortBatch: p.shortBatch,
		channels: fmt.Sprintf(channelConfig, b.slateFile, deadServer(t), b.output.RTMP),
	}
	b.performance = &performance{show: s, stage: s.setUp(t), t: t}
	b.note("logs and recordings (kept with -artifacts): %s", t.ArtifactDir())
	t.Cleanup(func() { t.Logf("%s\n%s", p, strings.Join(b.notes, "\n")) })

	b.awaitOnAir(slateClip)
	b.main = newLiveEncoder(p.encoder, main, mainInput, b.mainsServers()...)
	b.backup = newLiveEncoder(rtmp, backup, backupInput, b.safeServer())
	for _, by := range s.viewers() {
		if by != webRTC { // the backup has B-frames
			b.watchers = append(b.watchers, newWatcher(string(by), by, b.safeServer()))
		}
	}
	b.restream = newWatcher("the output", rtmp, server{Ports: b.output.Ports, name: "output", path: "live/" + outputKey})

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	b.stopClients = func() {
		cancel()
		clients.Wait()
	}
	t.Cleanup(b.stopClients)
	clients.Go(func() { b.main.run(ctx) })
	b.awaitOnAir(mainClip)
	clients.Go(func() { b.backup.run(ctx) })
	clients.Go(func() { b.inspect(ctx, channelName) })
	for _, w := range b.allWatchers() {
		clients.Go(func() { w.run(ctx) })
	}
	b.settle()
	return b
}

func writeMP4(t *testing.T, clip *clips.Clip) string {
	path := filepath.Join(t.TempDir(), clip.Name+".mp4")
	cmd := exec.Command("ffmpeg", "-v", "error", "-i", "-", "-c", "copy", path)
	cmd.Stdin = strings.NewReader(string(clip.FLV()))
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg: %v: %s", err, output)
	}
	return path
}

// deadServer returns the address of a port whose connections are never served.
func deadServer(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener.Addr().String()
}

// onUnpublish takes the hook of SRS, which is JSON, and that of nginx-rtmp, which is a form.
func (b *channelShow) onUnpublish(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if strings.Contains(string(body), `"stream":"show"`) || strings.Contains(string(body), "&name=show") {
		b.mu.Lock()
		b.unpublished = append(b.unpublished, time.Now())
		b.mu.Unlock()
	}
	_, _ = io.WriteString(w, "0")
}

// safeServer returns the channel at the last peer.
func (b *channelShow) safeServer() server {
	s := b.proxies[len(b.proxies)-1]
	s.path = channelName
	return s
}

// mainsServers returns the first two peers, and starts with the one that does not run the channel.
func (b *channelShow) mainsServers() []server {
	servers := slices.Clone(b.proxies[:min(2, len(b.proxies))])
	if servers[0].name == b.status().Peer {
		slices.Reverse(servers)
	}
	return servers
}

func (b *channelShow) allWatchers() []*watcher { return append(slices.Clone(b.watchers), b.restream) }

// channelStatus is a channel in the API.
type channelStatus struct {
	Peer, State, Input string
	Inputs, Outputs    []struct{ Name, State string }
}

// status asks the peers in turn. It is empty if none answers.
func (b *channelShow) status() channelStatus {
	var reply struct {
		Data struct{ Channels []channelStatus }
	}
	for _, proxy := range b.proxies {
		p := b.stage.peers[proxy.name]
		if !p.ending && p.ask(b.t.Context(), "/api/v1/channels", &reply) && len(reply.Data.Channels) == 1 {
			return reply.Data.Channels[0]
		}
	}
	return channelStatus{}
}

func (b *channelShow) awaitOnAir(clip string) {
	want := map[string]string{mainClip: mainInput, backupClip: backupInput, slateClip: b.slateFile}[clip]
	b.awaitStatus(want+" is on air", func(s channelStatus) bool { return s.State == "on-air" && s.Input == want })
}

func (b *channelShow) awaitStatus(what string, holds func(channelStatus) bool) {
	const patience = time.Minute
	for deadline := time.Now().Add(patience); ; b.pass(200 * time.Millisecond) {
		status := b.status()
		if holds(status) {
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("not within %v: %s; the channel is %+v", patience, what, status)
		}
	}
}

// settle waits until all peers run, the channel has the inputs and the output that it should have, and
// each viewer has got two more pieces of it. For HLS those are segments.
func (b *channelShow) settle() {
	b.await("the peers have started again", func() bool { return len(b.followUps) == 0 })
	for _, p := range b.stage.peers {
		// AwaitReady would watch the first process, which a hot restart ends.
		b.await(p.Node+" is ready", func() bool {
			status, _, err := p.Try(b.t.Context(), http.MethodGet, "/readyz", nil)
			return err == nil && status == http.StatusOK
		})
		p.AwaitOrigins(b.t, len(b.origins))
	}
	b.awaitStatus("the inputs and the output work", func(s channelStatus) bool {
		works := func(input int) bool { return s.Inputs[input].State == "ready" || s.Inputs[input].State == "on-air" }
		return len(s.Inputs) == 3 && works(0) != b.inputs.mainAway && works(1) != b.inputs.backupAway && s.Outputs[1].State == "sending"
	})
	b.awaitOnAir(b.inputs.onAir())
	b.pass(time.Second)
	goals := make(map[*watcher]int64)
	for _, w := range b.allWatchers() {
		goals[w] = w.pieces() + 2
	}
	for w, goal := range goals {
		b.await(w.name+" gets media", func() bool { return w.pieces() >= goal })
	}
}

// requireSecretIsHidden looks for the key of the outputs in the API and in the peers' logs.
func (b *channelShow) requireSecretIsHidden() {
	for name, p := range b.stage.peers {
		log, _ := os.ReadFile(logOf(b.t, name))
		_, channels := p.Call(b.t, http.MethodGet, "/api/v1/channels", nil)
		_, metrics := p.Call(b.t, http.MethodGet, "/metrics", nil)
		if strings.Contains(string(log)+channels+metrics, outputKey) {
			b.t.Errorf("%s shows the key of an output", name)
		}
	}
}
