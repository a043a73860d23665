//go:build full

package real

import (
	"bufio"
	"context"
	"flag"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/judge"
	"srsx/test/kit/proxytest"
)

var (
	duration = flag.Duration("duration", 3*time.Minute, "how long TestMarathon runs")
	interval = flag.Duration("interval", time.Minute, "the time between two kills in TestMarathon")
)

// TestMarathon kills something every minute, while real players watch the channel.
func TestMarathon(t *testing.T) {
	rounds := [][]mishap{
		{runnerKilled},
		{mainKilled, mainReturns},
		{channelOriginKilled},
		{mainsPeerKilled},
		{backupKilled, mainKilled, mainReturns, backupReturns},
		{outputKilled},
		{mainsOriginKilled},
		{mainFreezes, mainReturns, runnerKilled},
		{runnerRestarts, mainKilled, mainReturns},
		{uplinkCut, mainReturns, channelOriginKilled},
		{runnerStops, backupKilled, backupReturns},
	}
	p := plan{origin: bestOrigin(t), deployment: raft, encoder: rtmp, shortBatch: true}
	summarize(t, p.origin, "-timeout 0 -run Marathon -duration "+duration.String())
	mixOf(t)
	b := startChannelShow(t, p)
	at := b.safeServer()
	ffmpeg := startDecodingPlayer(t, "rtmp://"+at.RTMP+"/"+channelName)
	pages := []*page{openPage(t, "mpegts.js", at, "flv"), openPage(t, "hls.js", at, "hls")}
	for _, pg := range pages {
		b.await(pg.name+" plays", func() bool { return pg.poll(t).Frames > 50 })
	}

	began := time.Now()
	for round := 0; time.Since(began) < *duration; round++ {
		next := time.Now().Add(*interval)
		var longest time.Duration
		events := rounds[round%len(rounds)]
		for _, m := range events {
			b.play(m)
			longest = max(longest, b.acts[len(b.acts)-1].pause)
		}
		b.linger(time.Until(next))
		for _, pg := range pages {
			pg.check(t, events, longest)
		}
	}

	log := ffmpeg.stop(t)
	b.finish()
	for _, a := range b.acts {
		b.note("%s %s", a.from.Format("15:04:05.000"), a.mishap)
		b.judgeAct(a, "ffmpeg", log, a.pause+playerDelay)
	}
}

// playerDelay allows for the frames that a player holds back before it shows any.
const playerDelay = time.Second

// decodingPlayer is an ffmpeg that decodes a stream as it arrives. It does not reconnect.
type decodingPlayer struct {
	cmd        *exec.Cmd
	log        judge.Log // complete when done is closed
	complaints proxytest.Log
	done       chan struct{}
}

func startDecodingPlayer(t *testing.T, url string) *decodingPlayer {
	const outputs = "-map 0:v -autoscale 0 -fps_mode passthrough -flush_packets 1 -f framecrc - -map 0:a -f null -"
	p := &decodingPlayer{done: make(chan struct{})}
	p.cmd = exec.CommandContext(t.Context(), "ffmpeg", strings.Fields("-nostdin -v error -threads 1 -analyzeduration 1M -i "+url+" "+outputs)...)
	p.cmd.Stderr = &p.complaints
	pictures, err := p.cmd.StdoutPipe()
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	decoder := mixOf(t)
	go func() {
		defer close(p.done)
		for lines := bufio.NewScanner(pictures); lines.Scan(); {
			if seen, ok := decoder.Picture(lines.Text(), time.Now()); ok {
				p.log.Pictures = append(p.log.Pictures, seen)
			}
		}
		_ = p.cmd.Wait() // it is killed
	}()
	return p
}

func (p *decodingPlayer) stop(t *testing.T) *judge.Log {
	select {
	case <-p.done:
		t.Error("ffmpeg has ended before the show")
	default:
	}
	_ = p.cmd.Process.Kill()
	<-p.done
	if complaints := p.complaints.String(); complaints != "" {
		t.Errorf("ffmpeg complains:\n%s", complaints)
	}
	return &p.log
}

// page is a peer's player page in a browser of its own, because a browser pauses hidden tabs.
type page struct {
	name string
	via  string
	ctx  context.Context //nolint:containedctx // chromedp's handle of the page
}

// pageState is what happened in a page since the last poll.
type pageState struct {
	Frames  int     // since the page connected
	StallMS float64 // the longest time without a new picture
	Loads   int     // new connections
	Error   string
}

// observePage samples the video element, and defines poll.
const observePage = `{
	const video = document.querySelector('video');
	const fresh = () => ({stallMS: 0, loads: 0, error: ''});
	let state = fresh(), frames = 0, moved = performance.now();
	video.addEventListener('loadstart', () => state.loads++);
	setInterval(() => {
		const now = performance.now(), shown = video.getVideoPlaybackQuality().totalVideoFrames;
		state.stallMS = Math.max(state.stallMS, now - moved);
		state.error ||= window.srsx.error;
		if (shown !== frames) moved = now;
		frames = shown;
	}, 100);
	window.poll = () => {
		const result = {...state, frames};
		state = fresh();
		return result;
	};
	true
}`

func openPage(t *testing.T, name string, at server, via string) *page {
	ctx := startBrowser(t, "http://"+at.HTTP+"/?stream="+at.stream()+"&via="+via)
	_, err := chromedp.Run(ctx, chromedp.Evaluate[bool](observePage))
	if err != nil {
		t.Fatalf("observe the player page: %v", err)
	}
	return &page{name: name, via: via, ctx: ctx}
}

func (p *page) poll(t *testing.T) pageState {
	state, err := chromedp.Run(p.ctx, chromedp.Evaluate[pageState]("poll()"))
	if err != nil {
		t.Fatalf("ask the page of %s: %v", p.name, err)
	}
	return state
}

// check holds the page to the promised pause, for the time since the last check.
func (p *page) check(t *testing.T, events []mishap, promised time.Duration) {
	limit := promised + playerDelay
	if p.via == "hls" {
		limit += 2 * channelGOP
	}
	state := p.poll(t)
	stall := time.Duration(state.StallMS) * time.Millisecond
	t.Logf("%s %q: %s has shown %d pictures, and stood still for %v", clock(), events, p.name, state.Frames, stall)
	if stall > limit || state.Loads > 0 || state.Error != "" {
		t.Errorf("BROKEN PROMISE: %s: %+v; want a stall of at most %v on one connection", p.name, state, limit)
	}
}
