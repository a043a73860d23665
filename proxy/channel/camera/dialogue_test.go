package camera

import (
	"bytes"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// script is a camera that sends its bytes, whatever it is asked.
type script struct {
	net.Conn

	rest []byte
}

func (s *script) DialContext(context.Context, string, string) (net.Conn, error) { return s, nil }
func (*script) Write(p []byte) (int, error)                                     { return len(p), nil }
func (*script) Close() error                                                    { return nil }
func (*script) SetReadDeadline(time.Time) error                                 { return nil }
func (*script) SetWriteDeadline(time.Time) error                                { return nil }

// Read fills p with line ends, because the source would sleep after a short read.
func (s *script) Read(p []byte) (int, error) {
	if len(s.rest) == 0 {
		return 0, io.EOF
	}

	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n + copy(p[n:], bytes.Repeat([]byte("\n"), len(p)-n)), nil
}

// recorder keeps what a camera sends.
type recorder struct {
	net.Conn

	camera      *oddCamera
	heard       []byte
	lastRequest string
}

func (r *recorder) DialContext(ctx context.Context, network, address string) (_ net.Conn, err error) {
	r.Conn, err = r.camera.DialContext(ctx, network, address)
	return r, err
}

func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.Conn.Read(p)
	r.heard = append(r.heard, p[:n]...)

	return n, err
}

func (r *recorder) Write(p []byte) (int, error) {
	r.lastRequest = string(p)
	return r.Conn.Write(p)
}

// dialogueOf returns what a camera sends, from its refusal of the first request to its third picture.
func dialogueOf(t *testing.T, h *habit) []byte {
	t.Helper()

	r := &recorder{camera: &oddCamera{habit: h, film: fakeFilm(h)}}
	synctest.Test(t, func(t *testing.T) {
		source, err := play(t, NewClient(r), h.addressAt("10.0.0.1"))
		if err != nil {
			t.Fatal(err)
		}
		watch(t, source, r.camera.film, 3)
	})

	return r.heard
}

// replay plays a dialogue to its end, with a login. Nothing here recovers from a panic. It fails if the memory is out of
// proportion, or if a text for the operator has the password.
func replay(t *testing.T, dialogue []byte) {
	t.Helper()

	const fixed, perByte = 2 << 20, 400 // bytes

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)

	address, _ := ParseAddress("rtsp://admin:SECRET@10.0.0.1/a")
	source, err := NewClient(&script{rest: dialogue}).Open(t.Context(), address)
	var shown string
	if err == nil {
		for err == nil {
			_, err = source.Next()
		}
		shown = source.LeftOut().Reason
		_ = source.Close()
	}

	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > uint64(fixed+perByte*len(dialogue)) {
		t.Fatalf("%d bytes have cost %d: %.2000q", len(dialogue), used, dialogue)
	}
	shown += err.Error()
	if strings.Contains(shown, "SECRET") {
		t.Fatalf("%q quotes the camera", shown)
	}
}

// damage changes a few bytes, words or stretches.
func damage(random *rand.Rand, b []byte) []byte {
	words := []string{"SECRET", "%", "\r\n", "\x00", "$", "0", "-1", "99999999999", "\xff\xff", " ", "=", ";", "\"", "\x00\x00\x01", "rtsp://", "m=video "}

	b = slices.Clone(b)
	for range 1 + random.IntN(6) {
		from := random.IntN(len(b))
		to := min(from+random.IntN(12), len(b))

		switch random.IntN(4) {
		case 0:
			b = slices.Replace(b, from, to, []byte(words[random.IntN(len(words))])...)
		case 1:
			b = slices.Insert(b, random.IntN(len(b)), slices.Clone(b[from:min(from+random.IntN(300), len(b))])...)
		default: // this keeps the lengths true
			b[from] = byte(random.UintN(256))
		}
	}

	return b
}

func TestDamagedDialoguesEndOnlyThemselves(t *testing.T) {
	all := habits()
	random := rand.New(rand.NewPCG(1, 2))

	for _, name := range slices.Sorted(maps.Keys(all)) {
		dialogue := dialogueOf(t, all[name])
		for range 15 {
			replay(t, damage(random, dialogue))
		}
	}
}

func TestLongDialoguesCostNoMoreThanTheirSize(t *testing.T) {
	const ok = "RTSP/1.0 200 OK\r\n"

	plain := string(dialogueOf(t, &habit{}))
	inSDP := func(lines string) string {
		return string(dialogueOf(t, replacing("a=control:sound", lines+"a=control:sound")))
	}
	frame := func(payload string) string {
		return "$\x00\x00" + string(rune(12+len(payload))) + "\x80\x60" + strings.Repeat("\x00", 10) + payload
	}

	for name, dialogue := range map[string]string{
		"tracks":       inSDP(strings.Repeat("a=x:y\r\n", 8000) + "a=control:sound\r\n" + strings.Repeat("m=audio 0 RTP/AVP 0\r\n", 3000)),
		"formats":      inSDP("a=control:sound\r\nm=audio 0 RTP/AVP" + strings.Repeat(" 97", 40_000) + "\r\na=fmtp:97 " + strings.Repeat("a;", 40_000)),
		"fields":       ok + strings.Repeat("WWW-Authenticate: Digest a=b\r\n", 10_000) + "\r\n" + plain,
		"a long line":  strings.Repeat("RTSP/ A_", 40_000) + "\n" + plain,
		"a long body":  ok + "Content-Length: 2000000000\r\n\r\n",
		"answers":      plain + strings.Repeat(ok+"\r\n", 10_000),
		"refusals":     plain + strings.Repeat("RTSP/1.0 401\r\nWWW-Authenticate: Basic x\r\n\r\n", 10_000),
		"tiny pieces":  plain + frame("\x7c\x85\x88") + strings.Repeat(frame("\x7c\x05x"), 20_000),
		"tiny slices":  plain + strings.Repeat(frame("\x41\x08"), 20_000),
		"empty frames": plain + strings.Repeat("$\x00\x00\x00", 50_000),
	} {
		t.Run(name, func(t *testing.T) { replay(t, []byte(dialogue)) })
	}
}

// FuzzDialogue changes what the camera with a habit sends: it overwrites some bytes, and appends more.
func FuzzDialogue(f *testing.F) {
	all := habits()
	names := slices.Sorted(maps.Keys(all))
	for i := range names {
		f.Add(uint8(i), uint16(20*i), []byte("%"), []byte("$\x00\x00\x0f\x80\xe0\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x42\x01\x01"))
	}

	dialogues := make(map[string][]byte)
	f.Fuzz(func(t *testing.T, which uint8, at uint16, patch, more []byte) {
		name := names[int(which)%len(names)]
		if dialogues[name] == nil {
			dialogues[name] = dialogueOf(t, all[name])
		}

		dialogue := slices.Concat(dialogues[name], more)
		copy(dialogue[int(at)%len(dialogue):], patch)
		replay(t, dialogue)
	})
}
