//go:build full

package camera

import (
	"bytes"
	"context"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/proxy/media/codec"
)

// ffmpeg shows that the table has habits which users know to work, and that the imitation is right.
func TestEachHabitPlaysAsWithFFmpeg(t *testing.T) {
	t.Parallel()

	films := map[bool]film{
		false: realFilm(t, codec.H264, "-c:v", "libx264", "-x264-params", "slices=2:bframes=0:aud=1", "-f", "h264"),
		true:  realFilm(t, codec.H265, "-c:v", "libx265", "-x265-params", "slices=2:bframes=0:aud=1:ctu=16:log-level=error", "-f", "hevc"),
	}

	var all sync.WaitGroup
	turns := make(chan struct{}, 16) // they mostly wait, so there may be more than t.Parallel allows
	for name, h := range habits() {
		all.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()

			t.Run(name, func(t *testing.T) { playWithBoth(t, &oddCamera{habit: h, film: films[h.isHEVC]}) })
		})
	}
	all.Wait()
}

func playWithBoth(t *testing.T, cam *oddCamera) {
	t.Helper()

	address := cam.addressAt(cam.listen(t))
	source, err := play(t, NewClient(&net.Dialer{}), address)
	if err != nil {
		t.Fatal(err)
	}
	watch(t, source, cam.film, 12)
	_ = source.Close()

	if cam.beyondFFmpeg {
		return
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	output, err := exec.CommandContext(ctx, "ffmpeg", "-v", "error", "-rtsp_transport", "tcp", "-analyzeduration", "500000", "-i", address,
		"-map", "0:v:0", "-vsync", "passthrough", "-frames", "10", "-f", "framecrc", "-").CombinedOutput()
	if strings.Count(string(output), "\n0, ") != 10 {
		t.Errorf("ffmpeg does not play it: %v\n%.1000s", err, output)
	}
}

func (c *oddCamera) listen(t *testing.T) (host string) {
	t.Helper()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		for {
			conn, closed := listener.Accept()
			if closed != nil {
				return
			}
			go c.serve(conn)
		}
	}()

	return listener.Addr().String()
}

func realFilm(t *testing.T, name string, options ...string) (f film) {
	t.Helper()

	options = slices.Concat([]string{"-v", "error", "-f", "lavfi", "-i", "testsrc2=s=160x96:r=10", "-frames", "10", "-pix_fmt", "yuv420p"}, options)
	stream, err := exec.CommandContext(t.Context(), "ffmpeg", append(options, "-")...).Output()
	if err != nil {
		t.Fatal(err)
	}

	for unit := range bytes.SplitSeq(stream, []byte(startCode)) {
		unit = bytes.TrimRight(unit, "\x00")

		switch role := codec.UnitOf(name, unit); {
		case role == codec.Delimiter:
			f.pictures = append(f.pictures, nil)
		case role.IsDecisive():
			f.pictures[len(f.pictures)-1] = append(f.pictures[len(f.pictures)-1], unit)
		case len(unit) > 0 && len(unit) < 100: // not the encoder's SEI
			f.sets = append(f.sets, unit)
		}
	}

	return f
}
