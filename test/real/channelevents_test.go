//go:build full

package real

import (
	"slices"
	"syscall"
	"time"

	"srsx/test/kit/realorigin"
)

// The longest pauses of docs/reference/channels.md.
const (
	channelGOP = 2 * time.Second

	seamless    = 500 * time.Millisecond
	srsBatch    = 250 * time.Millisecond // by which SRS's default batches exceed those of the shipped srs.conf
	encoderLoss = channelGOP + time.Second
	silenceTime = time.Second // until a channel knows that an encoder is lost
	crashPause  = 5 * time.Second
)

// channelGrace is the grace of a peer with channels. Its successor opens the inputs, and waits for a key frame.
const channelGrace = 3*time.Second + channelGOP

// mediaMTXStart is how long MediaMTX takes from a new publisher to a viewer's first picture. It looks for
// tracks for 2 s, and has no cached key frame.
const mediaMTXStart = 2*time.Second + channelGOP

// act is an event and the time until the next one.
type act struct {
	mishap   mishap
	from, to time.Time
	clip     string        // that viewers must see
	pause    time.Duration // the longest that is promised
}

// changesPeer reports whether another process runs the channel afterwards.
func (a act) changesPeer() bool {
	return a.mishap == runnerStops || a.mishap == runnerRestarts || a.mishap == runnerKilled
}

// publishesAgain reports whether an origin gets a new publisher of the channel.
func (a act) publishesAgain() bool { return a.changesPeer() || a.mishap == channelOriginKilled }

// play triggers an event, and waits until the show has recovered.
func (b *channelShow) play(m mishap) {
	if m == mainsPeerKilled && b.main.isAt(b.status().Peer) {
		m = runnerKilled
	}
	if m == mainsOriginKilled && b.originOf(mainInput) == b.originOf(channelName) {
		m = channelOriginKilled
	}
	if m == runnerKilled && slices.ContainsFunc(b.acts, func(a act) bool { return a.mishap == runnerKilled }) {
		b.linger(time.Minute) // a second death within that time would pause the channel
	}

	before := b.inputs
	b.inputs, _ = before.after(m)
	a := act{mishap: m, from: time.Now(), clip: b.inputs.onAir(), pause: b.promisedPause(m, before)}
	b.cause(m)
	if a.changesPeer() {
		b.pass(channelGOP) // a hand-over waits for a key frame
	}
	b.settle()
	a.to = time.Now()
	b.acts = append(b.acts, a)
}

// linger extends the last act.
func (b *channelShow) linger(d time.Duration) {
	b.pass(d)
	b.acts[len(b.acts)-1].to = time.Now()
}

func (b *channelShow) promisedPause(m mishap, before inputState) time.Duration {
	switches := before.onAir() != b.inputs.onAir()
	if switches && b.inputs.onAir() == slateClip {
		return silenceTime + seamless
	}
	switch m {
	case mainKilled, backupKilled:
		if switches {
			return encoderLoss
		}
	case mainFreezes, uplinkCut:
		if switches {
			return encoderLoss + silenceTime
		}
	case runnerStops:
		if before.onAir() == mainClip && b.main.isAt(b.status().Peer) { // the peer takes the encoder with it
			return encoderLoss
		}
		return b.handOverPause()
	case runnerRestarts:
		return b.handOverPause()
	case runnerKilled, mainsPeerKilled, channelOriginKilled, mainsOriginKilled:
		return crashPause
	default:
	}
	return seamless
}

func (b *channelShow) handOverPause() time.Duration {
	if b.plan.origin.Kind == realorigin.SRS && !b.plan.shortBatch {
		return seamless + srsBatch
	}
	return seamless
}

func (b *channelShow) cause(m mishap) {
	switch m {
	case mainKilled:
		b.main.state.Store(killed)
	case mainFreezes:
		b.main.state.Store(frozen)
	case uplinkCut:
		b.main.state.Store(cutOff)
	case mainReturns:
		b.main.state.Store(sending)
	case backupKilled:
		b.backup.state.Store(killed)
	case backupReturns:
		b.backup.state.Store(sending)
	case pinBackup:
		b.command("channel", "switch", channelName, backupInput)
	case unpin:
		b.command("channel", "switch", channelName, "auto")
	case runnerStops:
		b.stopRunner()
	case runnerRestarts:
		b.triggerAtPeer(hotRestart, b.runner())
	case runnerKilled:
		b.killAndRestart(b.runner())
	case mainsPeerKilled:
		for name, p := range b.stage.peers {
			if b.main.isAt(name) {
				b.killAndRestart(p)
				return
			}
		}
	case channelOriginKilled:
		b.killOriginOf(channelName)
	case mainsOriginKilled:
		b.killOriginOf(mainInput)
	case outputKilled:
		b.output.Kill()
		b.later(restartDelay, func() { b.output.Restart(b.t) })
	}
}

func (b *channelShow) runner() *peer {
	var name string
	b.awaitStatus("a peer runs the channel", func(s channelStatus) bool {
		name = s.Peer
		return s.State == "on-air"
	})
	return b.stage.peers[name]
}

func (b *channelShow) stopRunner() {
	p := b.runner()
	p.ending = true
	signal(p.Process, syscall.SIGTERM)
	b.later(channelGrace+restartDelay, func() {
		p.Kill()
		p.start(b.t)
	})
}

// killAndRestart keeps the peer away for longer than viewers may wait, so that others must do its work.
func (b *channelShow) killAndRestart(p *peer) {
	p.Kill()
	p.ending = true
	b.later(crashPause, func() { p.start(b.t) })
}

func (b *channelShow) originOf(name string) *realorigin.Origin {
	return b.origins[b.stage.peers[b.safeServer().name].Placements(b.t)[name].Origin]
}

func (b *channelShow) killOriginOf(name string) {
	origin := b.originOf(name)
	origin.Kill()
	b.later(crashPause, func() { origin.Restart(b.t) })
}
