//go:build full

package real

import (
	"bufio"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// Players that start at any kind of origin stay connected while the stream visits the others, and comes back.
func TestHardChangesOfKind(t *testing.T) {
	t.Parallel()
	programs := slices.CompactFunc(origins(t), func(a, b realorigin.Program) bool { return a.Kind == b.Kind })
	if len(programs) < 2 {
		fmt.Println("not checked with one kind of origin:", t.Name())
		return
	}

	for i, first := range programs {
		t.Run(first.Name, func(t *testing.T) {
			t.Parallel()
			watchTour(t, slices.Concat(programs[i:], programs[:i]))
		})
	}
}

func watchTour(t *testing.T, tour []realorigin.Program) {
	proxy, edge := startMixedFleet(t, tour)
	moveTo(t, proxy, tour[0].Name)

	page := emptyPage(t, proxy)
	decoders := make(map[string]*atomic.Int64)
	for _, peer := range []*peertest.Peer{proxy, edge} {
		for _, suffix := range []string{".m3u8", "/index.m3u8"} {
			url := "http://" + peer.HTTP + "/" + stream + suffix
			awaitHLS(t, url)
			evaluate(page, t, fmt.Sprintf(hlsPlayer, url))
			decoders[url] = startDecoder(t, url)
		}
	}
	requireRun(page, t, 0)

	for i, next := range append(tour[1:], tour[0]) {
		moveTo(t, proxy, next.Name)
		requireRun(page, t, i+1)

		for url, pictures := range decoders { // ffmpeg is ahead of the browser, and so past the move
			before := pictures.Load()
			waittest.Within(t, patience, "ffmpeg plays "+url+" from "+next.Name, func() bool { return pictures.Load() > before })
		}
	}
}

// startDecoder plays an address with ffmpeg, which never reconnects. It returns the number of decoded pictures.
func startDecoder(t *testing.T, url string) *atomic.Int64 {
	ffmpeg := exec.CommandContext(t.Context(), "ffmpeg", "-nostdin", "-v", "error", "-i", url, "-map", "0:v", "-f", "framecrc", "-flush_packets", "1", "-")
	ffmpeg.Stderr = t.Output()
	output, err := ffmpeg.StdoutPipe()
	if err == nil {
		err = ffmpeg.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ffmpeg.Wait() })

	var pictures atomic.Int64
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if !strings.HasPrefix(lines.Text(), "#") {
				pictures.Add(1)
			}
		}
	}()
	return &pictures
}
