//go:build full

package bench

import (
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/cameratest"
	"srsx/test/kit/clips"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	relayFFmpeg = "one ffmpeg each"

	cameraCount  = 100
	cameraPhases = 20 // servers, whose pictures and key frames are spread over time
	cameraSample = 6 * time.Second
)

// cameras compares two ways to publish RTSP cameras at nginx-rtmp.
func cameras(b *testing.B, r *report) {
	kind := clips.Plain()
	kind.Bitrate = 2e6
	clip := clips.Make(b, kind, kind.GOP)

	var addresses []string
	for range cameraPhases {
		cam := cameratest.Start(b, cameratest.Config{Clip: clip})
		for range cameraCount / cameraPhases {
			addresses = append(addresses, cam.Address)
		}
		time.Sleep((kind.GOP + clips.PictureTime) / cameraPhases)
	}

	var load copyLoad
	load.publish(b) // only the origin
	load.streams = cameraCount

	loses := make(map[string]bool)
	cpu := comparison{what: "CPU time", unit: "% of a core", loses: loses, wanted: []target{{limit: 0.5, of: relayFFmpeg}}}
	memory := comparison{what: "memory", unit: "MB", loses: loses, wanted: []target{{limit: 0.1, of: relayFFmpeg}}}
	for i, relay := range []string{relaySrsx, relayFFmpeg} {
		b.Run(relay, func(b *testing.B) {
			m := load.measureCameras(b, relay, fmt.Sprintf("cam%d-", i), addresses)
			loses[relay] = m.loses
			cpu.record(relay, m.cpu)
			memory.record(relay, m.memory/1e6)

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(m.cpu, "%core")
			b.ReportMetric(m.memory/1e6, "MB")
		})
	}

	table := r.table(fmt.Sprintf("%d cameras of 2 Mbit/s", cameraCount), relayFFmpeg)
	table.add(cpu)
	table.add(memory)
}

func (l *copyLoad) measureCameras(b *testing.B, relay, prefix string, addresses []string) (m copyCosts) {
	b.Helper()

	var playing, pictures atomic.Int32
	var viewers sync.WaitGroup
	b.Cleanup(viewers.Wait)
	for _, viewer := range l.dialAll(b, l.origin, (*mediatest.Client).Play, prefix) {
		viewers.Go(func() {
			started := sync.OnceFunc(func() { playing.Add(1) })
			for tag, err := viewer.NextTag(); err == nil; tag, err = viewer.NextTag() {
				if tag.Type == mediatest.TypeVideo {
					started()
					pictures.Add(1)
				}
			}
		})
	}

	pids := l.pullCameras(b, relay, prefix, addresses)
	waittest.Within(b, 2*time.Minute, "all viewers get pictures", func() bool { return playing.Load() == cameraCount })
	time.Sleep(cameraSample) // the caches and the heap grow

	used := func() (sum time.Duration) {
		for _, pid := range pids {
			sum += cpuTime(b, pid)
		}
		return sum
	}
	before := used()
	began := time.Now()
	pictures.Store(0)
	time.Sleep(cameraSample)

	m.cpu = 100 * (used() - before).Seconds() / time.Since(began).Seconds()
	m.loses = pictures.Load() < cameraCount*int32(cameraSample/clips.PictureTime)*95/100
	for _, pid := range pids {
		m.memory += anonMemory(b, pid)
	}

	return m
}

func (l *copyLoad) pullCameras(b *testing.B, relay, prefix string, addresses []string) (pids []int) {
	b.Helper()

	if relay == relaySrsx {
		var config strings.Builder
		fmt.Fprintf(&config, "origins: [{id: nginx, rtmp: [%q]}]\nchannels:\n", l.origin)
		for i, address := range addresses {
			fmt.Fprintf(&config, "  - {name: live/%s%d, inputs: [%q]}\n", prefix, i, address)
		}

		peer := peertest.Start(b, peertest.Options{Config: config.String()})
		b.Cleanup(peer.Kill)
		return []int{peer.PID()}
	}

	for i, address := range addresses {
		ffmpeg := exec.CommandContext(b.Context(), "ffmpeg", "-nostdin", "-v", "quiet", "-rtsp_transport", "tcp", "-i", address,
			"-c", "copy", "-f", "flv", fmt.Sprintf("rtmp://%s/live/%s%d", l.origin, prefix, i))
		err := ffmpeg.Start()
		if err != nil {
			b.Fatal(err)
		}

		b.Cleanup(func() { _ = ffmpeg.Wait() })
		pids = append(pids, ffmpeg.Process.Pid)
	}

	return pids
}
