//go:build full

package srt

import (
	"log/slog"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/clips"
)

func TestPublishersMediaIsReadUnlessEncrypted(t *testing.T) {
	file := clips.Make(t, clips.Plain(), 4*time.Second).TS(t)
	for keyBits, want := range map[byte]string{0: "H.264 160x90 25 fps, AAC 48 kHz stereo", 0x08: ""} {
		synctest.Test(t, func(t *testing.T) {
			f := newObservedFlow(proxy.Request{Publish: true}, 0)
			publisher, _ := f.session.Meter().Get()
			for n, payload := range slices.Collect(slices.Chunk(file, payloadSize)) {
				time.Sleep(50 * time.Millisecond)
				p := f.data(n, payload)
				p[4] = keyBits
				f.noteFromClient(p)
				f.noteFromClient(p) // a needless retransmission
			}
			flow := publisher.Take(time.Now())
			if got := publisher.Media().String(); got != want || flow.Bytes != int64(len(file)) {
				t.Errorf("%q in %d bytes; want %q in %d", got, flow.Bytes, want, len(file))
			}
			if pictures := flow.Tracks[meter.Video].Frames; want != "" && pictures != 100 {
				t.Errorf("%d pictures; want 100", pictures)
			}
		})
	}
}

// entries is the [quality.Table] of some sessions.
type entries []*sessions.Entry

func (e entries) All() []*sessions.Entry             { return e }
func (entries) OfStream(lb.Stream) []*sessions.Entry { return nil }

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// The figure includes the verdict and the history. No other protocol keeps more for sound and picture.
func TestMeasuringAPublisherTakesLittleMemory(t *testing.T) {
	const publishers = 2000
	start := clips.Make(t, clips.Plain(), 4*time.Second).TS(t)[:4*payloadSize]
	synctest.Test(t, func(t *testing.T) {
		var flows []*observedFlow
		var table entries
		for i := range publishers {
			f := newIdleFlow(proxy.Request{Publish: true, Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: strconv.Itoa(i)}}, 0)
			entry := &f.session.(*meteredSession).entry //nolint:errcheck // set by newIdleFlow
			entry.Request = f.request
			flows = append(flows, f)
			table = append(table, entry)
		}
		monitor := quality.New(quality.Config{Table: table, Log: slog.New(slog.DiscardHandler)})
		before := liveHeap()
		for _, f := range flows {
			f.startMeasuring()
			f.noteFromClient(f.data(0, start))
		}
		go monitor.Run(t.Context())
		time.Sleep(4500 * time.Millisecond)
		inline := int(unsafe.Sizeof(meter.Session{}) + unsafe.Sizeof(flow{}.observer))
		size := (liveHeap()-before)/publishers + inline
		t.Logf("%d bytes for each publisher", size)
		if listed := monitor.List(t.Context(), quality.Filter{}).Total; size >= 2048 || listed != publishers {
			t.Errorf("%d bytes for each of %d publishers; want under 2 KiB for each of %d", size, listed, publishers)
		}
		runtime.KeepAlive(flows)
	})
}
