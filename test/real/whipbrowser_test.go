//go:build full

package real

import (
	"bufio"
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"srsx/test/kit/judge"
	"srsx/test/kit/playertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

//go:embed testdata/whip.html
var whipPage string

// Chromium sends a key frame only on request, and its page never reconnects.
func TestHardChangesOfWHIPFromChromium(t *testing.T) {
	eachWHIPOrigin(t, func(t *testing.T, origin realorigin.Program) {
		s := terminated(event{action: drain}, event{action: killOrigin}, event{action: hangOrigin})
		s.origin = origin
		s.shortBatch = true
		p := &performance{show: &s, stage: s.setUp(t), t: t, promises: readPromises(t), spent: make(map[string]bool)}

		peer := p.proxies[0]
		publishFromChromium(t, peer.signalling("whip"))

		watcher := &viewer{protocol: flv}
		url := "http://" + peer.HTTP + "/" + stream + ".flv"
		if origin.Kind == realorigin.MediaMTX { // by RTMP, it would send this ffmpeg no Opus
			watcher.protocol = srt
			url = "srt://" + peer.SRT + "?streamid=read:" + stream
		}

		d := startFlashDecoder(t, url)
		before := d.nextOffset(t)

		for _, e := range s.events {
			p.viewers = []*viewer{{protocol: watcher.protocol}}
			d.takePause()
			p.trigger(e)

			promised := p.promises.to(p.viewers[0], &s).pause
			p.pass(promised + 2*time.Second)
			offset := d.nextOffset(t)
			pause := d.takePause()

			t.Logf("%s: pause %.2f s; the sound is %.3f s after the picture, and was %.3f s", e.action, pause.Seconds(), offset, before)
			if pause > promised || math.Abs(offset-before) > judge.MaxDrift.Seconds() {
				t.Errorf("want a pause of at most %v, and a drift of at most %v", promised, judge.MaxDrift)
			}
			before = offset // Chromium's clock for sound slips on a busy machine, so each event is judged alone
		}
	})
}

func publishFromChromium(t *testing.T, url string) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, strings.ReplaceAll(whipPage, "{url}", url))
	}))
	t.Cleanup(site.Close)

	page := playertest.Chromium(t, chromedp.Flag("allow-loopback-in-peer-connection", true))
	if err := chromedp.Do(page, chromedp.Navigate(site.URL)); err != nil {
		t.Fatalf("open the page: %v", err)
	}

	waittest.Eventually(t, "Chromium publishes", func() bool {
		state, _ := chromedp.Run(page, chromedp.Evaluate[string]("connection.connectionState"))
		return state == "connected"
	})
	time.Sleep(2 * time.Second) // MediaMTX refuses a viewer until it has the tracks
}

// flashDecoder is ffmpeg, which never reconnects. It finds the flashes and beeps of testdata/whip.html.
type flashDecoder struct {
	mu             sync.Mutex
	flashes, beeps []float64 // when each starts, in seconds of media
	lastPicture    time.Time
	pause          time.Duration
}

var detection = regexp.MustCompile(`(black_end|silence_end): ?([\d.]+)`)

func startFlashDecoder(t *testing.T, url string) *flashDecoder {
	ffmpeg := exec.CommandContext(t.Context(), "ffmpeg", "-nostdin", "-nostats", "-analyzeduration", "8M", "-threads", "1", "-i", url,
		"-vf", "blackdetect=d=0.2:pix_th=0.3,showinfo", "-af", "silencedetect=n=-20dB:d=0.2", "-f", "null", "-")
	output, err := ffmpeg.StderrPipe()
	if err == nil {
		err = ffmpeg.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ffmpeg.Wait() })

	d := &flashDecoder{}
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			d.read(lines.Text())
		}
	}()

	return d
}

func (d *flashDecoder) read(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if strings.Contains(line, "pts_time:") {
		d.pause = max(d.pause, time.Since(d.lastPicture))
		d.lastPicture = time.Now()
	}

	found := detection.FindStringSubmatch(line)
	if found == nil {
		return
	}

	at, _ := strconv.ParseFloat(found[2], 64)
	if found[1] == "black_end" {
		d.flashes = append(d.flashes, at)
	} else {
		d.beeps = append(d.beeps, at)
	}
}

// takePause returns the longest time without a decoded picture since its last call.
func (d *flashDecoder) takePause() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	pause := max(d.pause, time.Since(d.lastPicture))
	d.pause = 0

	return pause
}

// nextOffset waits for some flashes, and returns the median of the seconds by which their beeps follow.
func (d *flashDecoder) nextOffset(t *testing.T) float64 {
	const count = 5

	d.mu.Lock()
	d.flashes = nil
	d.beeps = nil
	d.mu.Unlock()

	waittest.Within(t, patience, fmt.Sprint(count, " flashes and beeps are decoded"), func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()

		return len(d.flashes) > count && len(d.beeps) > count
	})

	d.mu.Lock()
	defer d.mu.Unlock()

	var offsets []float64
	for _, flash := range d.flashes[len(d.flashes)-count:] {
		beep := slices.MinFunc(d.beeps, func(a, b float64) int { return cmp.Compare(math.Abs(a-flash), math.Abs(b-flash)) })
		offsets = append(offsets, beep-flash)
	}
	slices.Sort(offsets)

	return offsets[count/2]
}
