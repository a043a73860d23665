package bench

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/clips"
	"srsx/test/mediatest"
	"srsx/test/peertest"
	"srsx/test/waittest"
)

var channelCount = flag.Int("channels", 200, "channels that Figures/channels runs")

const (
	relaySessions = "ordinary sessions"
	relayFFmpeg   = "ffmpeg -c copy"

	channelSample = 15 * time.Second
	channelLoop   = 8 * time.Second // a whole number of GOPs and of frames of sound
	pictureFiller = 4400            // bytes that bring the clip to about 1 Mbit/s
	stampDigits   = 19              // of the time in ns at the end of a picture
)

// channels compares three ways to copy each of many streams at nginx-rtmp to another name there. The
// viewers play at nginx, so the delay is that of the copy alone.
func channels(b *testing.B, r *report) {
	cpu := comparison{what: "CPU time", unit: "% of a core", by: map[string]float64{}, loses: map[string]bool{}}
	memory := comparison{what: "memory", unit: "MB", by: map[string]float64{}, loses: cpu.loses}
	typical := comparison{what: "added delay, median", unit: "ms", by: map[string]float64{}, loses: cpu.loses}
	worst := comparison{what: "added delay, 99th percentile", unit: "ms", by: map[string]float64{}, loses: cpu.loses}
	for _, relay := range []string{relayDirect, relaySrsx, relaySessions, relayFFmpeg} {
		b.Run(relay, func(b *testing.B) {
			m := measureCopies(b, relay)
			cpu.by[relay] = m.cpu
			cpu.loses[relay] = m.loses
			memory.by[relay] = m.memory / 1e6
			typical.by[relay] = m.typical.Seconds() * 1000
			worst.by[relay] = m.worst.Seconds() * 1000
			b.ReportMetric(0, "ns/op")
		})
	}
	table := r.table(fmt.Sprintf("%d channels of 1 Mbit/s", *channelCount), relaySessions, relayFFmpeg)
	typical.subtractDirect()
	worst.subtractDirect()
	for _, row := range []comparison{cpu, memory, typical, worst} {
		table.add(row)
	}
}

type copyCosts struct {
	cpu, memory    float64 // % of a core; bytes
	typical, worst time.Duration
	loses          bool
}

func measureCopies(b *testing.B, relay string) (m copyCosts) {
	b.Helper()
	origin := "127.0.0.1:" + peertest.FreePort(b)
	startNginxWith(b, 1, fmt.Sprintf("rtmp { access_log off; server { listen %s; chunk_size 8192; out_queue 4096; application live { live on; } } }", origin))
	var clients sync.WaitGroup
	b.Cleanup(clients.Wait)

	clip := clips.Make(b, clips.Plain(), channelLoop)
	played := "out"
	if relay == relayDirect {
		played = "in"
	}
	delays := &delayLog{}
	for i := range *channelCount {
		encoder := dialAt(b, origin, (*mediatest.Client).Publish, fmt.Sprint("in", i))
		start := time.Now().Add(clip.GOP * time.Duration(i) / time.Duration(*channelCount))
		clients.Go(func() { sendStamped(encoder, clip, start) })
		viewer := dialAt(b, origin, (*mediatest.Client).Play, fmt.Sprint(played, i))
		clients.Go(func() { delays.watch(viewer) })
	}
	pids := startCopies(b, relay, origin, &clients)
	waittest.Within(b, 3*time.Minute, "all viewers get pictures", func() bool { return int(delays.playing.Load()) == *channelCount })
	time.Sleep(10 * time.Second) // for the backlog of the start

	used := func() (sum time.Duration) {
		for _, pid := range pids {
			sum += cpuTime(b, pid)
		}
		return sum
	}
	before := used()
	delays.take()
	began := time.Now()
	time.Sleep(channelSample)
	sampled := delays.take()
	m.cpu = 100 * (used() - before).Seconds() / time.Since(began).Seconds()
	for _, pid := range pids {
		m.memory += anonMemory(b, pid)
	}
	m.typical, m.worst, _ = quantiles(sampled)
	m.loses = len(sampled) < *channelCount*int(channelSample/clips.PictureTime)*97/100
	return m
}

// startCopies starts what copies the streams, and returns the processes to measure.
func startCopies(b *testing.B, relay, origin string, clients *sync.WaitGroup) (pids []int) {
	b.Helper()
	config := fmt.Sprintf("origins: [{id: nginx, rtmp: [%q]}]\n", origin)
	switch relay {
	case relaySrsx:
		var list strings.Builder
		for i := range *channelCount {
			fmt.Fprintf(&list, "  - {name: live/out%[1]d, inputs: [live/in%[1]d]}\n", i)
		}
		pids = append(pids, peertest.Start(b, peertest.Options{Config: config + "channels:\n" + list.String()}).PID())
	case relaySessions: // the peer relays a player and a publisher, and this process copies between them
		peer := peertest.Start(b, peertest.Options{Config: config})
		peer.AwaitOrigins(b, 1)
		pids = append(pids, peer.PID())
		for i := range *channelCount {
			to := dialAt(b, peer.RTMP, (*mediatest.Client).Publish, fmt.Sprint("out", i))
			from := dialAt(b, peer.RTMP, (*mediatest.Client).Play, fmt.Sprint("in", i))
			clients.Go(func() { copyTags(to, from) })
		}
	case relayFFmpeg:
		for i := range *channelCount {
			args := fmt.Sprintf("-nostdin -v error -i rtmp://%[1]s/live/in%[2]d -c copy -f flv rtmp://%[1]s/live/out%[2]d", origin, i)
			pids = append(pids, peertest.Run(b, peertest.Command{Path: "ffmpeg", Args: strings.Fields(args)}).PID())
		}
	}
	return pids
}

// dialAt publishes or plays a stream until the benchmark ends. It waits for the server to listen.
func dialAt(b *testing.B, addr string, begin func(*mediatest.Client, string) error, name string) (c *mediatest.Client) {
	b.Helper()
	waittest.Eventually(b, addr+" accepts", func() bool {
		var err error
		c, err = mediatest.Dial(b.Context(), mediatest.Target{Addr: addr, App: "live"})
		return err == nil
	})
	if err := begin(c, name); err != nil {
		b.Fatalf("%s: %v", name, err)
	}
	return c
}

func copyTags(to, from *mediatest.Client) {
	for {
		tag, err := from.NextTag()
		if err != nil || to.WriteTag(tag) != nil {
			return
		}
	}
}

// sendStamped repeats a clip until the connection ends. Each picture ends with a NAL unit of filler
// data that has the time at which it was sent.
func sendStamped(c *mediatest.Client, clip *clips.Clip, start time.Time) {
	const fillerType = 12 // H.264, table 7-1
	filler := binary.BigEndian.AppendUint32(nil, 1+pictureFiller+stampDigits)
	filler = slices.Concat(filler, []byte{fillerType}, bytes.Repeat([]byte{0xff}, pictureFiller))
	tagger := clips.Tagger{Kind: clip.Kind}
	for shift := time.Duration(0); ; shift += channelLoop {
		for _, f := range clip.Frames {
			if f.DTS >= channelLoop {
				break
			}
			f.DTS += shift
			f.PTS += shift
			time.Sleep(time.Until(start.Add(f.DTS)))
			for _, tag := range tagger.Tags(f) {
				if tag.Type == mediatest.TypeVideo && !tag.Header() {
					tag.Data = strconv.AppendInt(append(tag.Data, filler...), time.Now().UnixNano(), 10)
				}
				if c.WriteTag(tag) != nil {
					return
				}
			}
		}
	}
}

// delayLog collects how long the pictures of [sendStamped] took to all viewers.
type delayLog struct {
	playing atomic.Int32 // viewers that have got a picture

	mu     sync.Mutex
	delays []time.Duration // guarded by mu
}

func (l *delayLog) watch(c *mediatest.Client) {
	started := sync.OnceFunc(func() { l.playing.Add(1) })
	for {
		tag, err := c.NextTag()
		if err != nil {
			return
		}
		if tag.Type != mediatest.TypeVideo || len(tag.Data) < pictureFiller {
			continue
		}
		sent, err := strconv.ParseInt(string(tag.Data[len(tag.Data)-stampDigits:]), 10, 64)
		if err != nil {
			continue
		}
		started()
		l.mu.Lock()
		l.delays = append(l.delays, time.Since(time.Unix(0, sent)))
		l.mu.Unlock()
	}
}

// take returns the delays since the last call.
func (l *delayLog) take() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.delays
	l.delays = nil
	return taken
}
