//go:build full

package bench

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

const (
	relaySessions = "ordinary sessions"

	channelRounds = 3
	channelWarmUp = 2 * time.Second // in which the caches and the heap grow
	channelSample = 2 * time.Second // one GOP
	channelLoop   = 8 * time.Second // a whole number of GOPs and of frames of sound
	stampDigits   = 19              // of the time in ns at the end of a picture
)

// channels compares two ways to copy each of many streams at nginx-rtmp to another name there.
func channels(b *testing.B, r *report) {
	for _, load := range []copyLoad{{streams: 100, megabits: 2}, {streams: 40, megabits: 8}} {
		b.Run(fmt.Sprint(load.megabits, "Mbit"), func(b *testing.B) {
			load.publish(b)
			load.compare(b, r.table(fmt.Sprintf("%d channels of %d Mbit/s", load.streams, load.megabits), relaySessions))
		})
	}
}

// copyLoad is a set of streams with sound, named in0, in1 and so on.
type copyLoad struct {
	streams  int
	megabits int    // of each, per second
	origin   string // set by publish
}

// publish starts the origin and the encoders. Their pictures and key frames are spread over time.
func (l *copyLoad) publish(b *testing.B) {
	b.Helper()

	config := realorigin.NginxConfig{Workers: 1, RTMP: "chunk_size 8192; out_queue 4096; application live { live on; }"}
	l.origin = realorigin.Start(b, realorigin.NginxProgram(), config.String()).RTMP

	clip := clips.Make(b, clips.Plain(), channelLoop)
	missing := l.megabits*1e6/8*int(channelLoop/time.Second) - len(clip.FLV())
	padding := missing / int(channelLoop/clips.PictureTime)

	var encoders sync.WaitGroup
	b.Cleanup(encoders.Wait)
	began := time.Now()
	for i, encoder := range l.dialAll(b, l.origin, (*mediatest.Client).Publish, "in") {
		start := began.Add((clip.GOP + clips.PictureTime) * time.Duration(i) / time.Duration(l.streams))
		encoders.Go(func() { sendStamped(encoder, clip, padding, start) })
	}
}

func (l *copyLoad) compare(b *testing.B, table *relayTable) {
	b.Helper()

	loses := make(map[string]bool)
	cpu := comparison{what: "CPU time", unit: "% of a core", loses: loses, wanted: []target{{limit: 1.2, of: relaySessions}}}
	memory := comparison{what: "memory", unit: "MB", loses: loses}
	typical := comparison{what: "delay from encoder to viewer, median", unit: "ms", loses: loses}
	worst := comparison{what: "the same, 99th percentile", unit: "ms", loses: loses}

	for round := range channelRounds {
		for i, relay := range []string{relaySrsx, relaySessions} {
			b.Run(relay, func(b *testing.B) {
				m := l.measure(b, relay, fmt.Sprintf("out%d-%d-", round, i))
				loses[relay] = loses[relay] || m.loses
				cpu.record(relay, m.cpu)
				memory.record(relay, m.memory/1e6)
				typical.record(relay, m.typical.Seconds()*1000)
				worst.record(relay, m.worst.Seconds()*1000)

				b.ReportMetric(0, "ns/op")
				b.ReportMetric(m.cpu, "%core")
			})
		}
	}

	for _, row := range []comparison{cpu, memory, typical, worst} {
		table.add(row)
	}
}

type copyCosts struct {
	cpu, memory    float64 // % of a core; bytes
	typical, worst time.Duration
	loses          bool
}

// measure copies the streams to names with a prefix. The viewers play at the origin.
func (l *copyLoad) measure(b *testing.B, relay, prefix string) (m copyCosts) {
	b.Helper()

	var clients sync.WaitGroup
	b.Cleanup(clients.Wait)
	delays := &delayLog{}
	for _, viewer := range l.dialAll(b, l.origin, (*mediatest.Client).Play, prefix) {
		clients.Go(func() { delays.watch(viewer) })
	}

	peer := l.startPeer(b, relay, prefix, &clients)
	defer peer.Kill()
	waittest.Within(b, time.Minute, "all viewers get pictures", func() bool { return int(delays.playing.Load()) == l.streams })
	time.Sleep(channelWarmUp)

	before := cpuTime(b, peer.PID())
	began := time.Now()
	delays.take()
	delays.skips.Store(0)
	time.Sleep(channelSample)
	m.cpu = 100 * (cpuTime(b, peer.PID()) - before).Seconds() / time.Since(began).Seconds()
	m.memory = anonMemory(b, peer.PID())

	sampled := delays.take()
	fallsBehind := len(sampled) < l.streams*int(channelSample/clips.PictureTime)*3/4
	m.typical, m.worst, _ = quantiles(sampled)
	m.loses = fallsBehind || delays.skips.Load() > 0
	return m
}

// startPeer starts the copies. With ordinary sessions, the peer relays a player and a publisher, and this
// process copies between them.
func (l *copyLoad) startPeer(b *testing.B, relay, prefix string, clients *sync.WaitGroup) *peertest.Peer {
	b.Helper()

	config := fmt.Sprintf("origins: [{id: nginx, rtmp: [%q]}]\n", l.origin)
	if relay == relaySrsx {
		var list strings.Builder
		for i := range l.streams {
			fmt.Fprintf(&list, "  - {name: live/%s%d, inputs: [live/in%d]}\n", prefix, i, i)
		}
		return peertest.Start(b, peertest.Options{Config: config + "channels:\n" + list.String()})
	}

	peer := peertest.Start(b, peertest.Options{Config: config})
	peer.AwaitOrigins(b, 1)
	publishers := l.dialAll(b, peer.RTMP, (*mediatest.Client).Publish, prefix)
	for i, player := range l.dialAll(b, peer.RTMP, (*mediatest.Client).Play, "in") {
		clients.Go(func() { copyTags(publishers[i], player) })
	}
	return peer
}

// dialAll publishes or plays all streams with a prefix, until the benchmark ends.
func (l *copyLoad) dialAll(b *testing.B, addr string, begin func(*mediatest.Client, string) error, prefix string) []*mediatest.Client {
	b.Helper()

	clients := make([]*mediatest.Client, l.streams)
	errs := make([]error, l.streams)
	var dialing sync.WaitGroup
	for i := range clients {
		dialing.Go(func() {
			clients[i], errs[i] = mediatest.Dial(b.Context(), mediatest.Target{Addr: addr, App: "live"})
			if errs[i] == nil {
				errs[i] = begin(clients[i], fmt.Sprint(prefix, i))
			}
		})
	}
	dialing.Wait()

	if err := cmp.Or(errs...); err != nil {
		b.Fatalf("%s at %s: %v", prefix, addr, err)
	}
	return clients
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
// data: some bytes of padding, and the time at which it was sent.
func sendStamped(c *mediatest.Client, clip *clips.Clip, padding int, start time.Time) {
	const fillerType = 12 // H.264, table 7-1
	filler := binary.BigEndian.AppendUint32(nil, uint32(1+padding+stampDigits))
	filler = slices.Concat(filler, []byte{fillerType}, bytes.Repeat([]byte{0xff}, padding))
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
	skips   atomic.Int32 // times that a viewer has missed pictures

	mu     sync.Mutex
	delays []time.Duration // guarded by mu
}

func (l *delayLog) watch(c *mediatest.Client) {
	started := sync.OnceFunc(func() { l.playing.Add(1) })
	var last uint32 // timestamp
	for {
		tag, err := c.NextTag()
		if err != nil {
			return
		}
		if tag.Type != mediatest.TypeVideo || len(tag.Data) < stampDigits {
			continue
		}
		sent, err := strconv.ParseInt(string(tag.Data[len(tag.Data)-stampDigits:]), 10, 64)
		if err != nil {
			continue
		}

		started()
		if time.Duration(tag.Timestamp-last)*time.Millisecond >= 2*clips.PictureTime {
			l.skips.Add(1)
		}
		last = tag.Timestamp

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
