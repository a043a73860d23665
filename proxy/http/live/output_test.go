package live

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/proxy/edge"
	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/transport/http1"
)

// encode returns frames as an origin sends them to a new player. Each tenth is a key frame.
func encode(tb testing.TB, ext string, from, to int) []byte {
	tb.Helper()
	var b bytes.Buffer
	video := &mpegts.Track{Codec: &codecs.H264{}}
	ts := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{video}}
	err := ts.Initialize()
	b.WriteString(map[string]string{".flv": string(edge.FLV{}.Header(edge.Video)), ".mp3": "ID3\x03\x00\x00\x00\x00\x00\x01x"}[ext])
	for n := from; n < to; n++ {
		payload := bytes.Repeat([]byte{byte(n + 2)}, 413)
		at := int64(n-from)*40 + 1000
		unit := "\x01"
		tag := "\x27\x01"
		if n%10 == 0 {
			unit = "\x05"
			tag = "\x17\x01"
		}
		switch ext {
		case ".flv":
			b.Write(edge.FLV{}.Append(nil, edge.Message{Type: 9, Timestamp: uint32(at), Data: append([]byte(tag), payload...)}))
		case ".ts":
			err = errors.Join(err, ts.WriteH264(video, (at+80)*90, at*90, [][]byte{append([]byte(unit), payload...)}))
		case ".mp3": // 128 kbit/s at 44.1 kHz
			b.Write(append([]byte{0xff, 0xfb, 0x90, 0}, payload...))
		case ".aac": // 420 bytes
			b.Write(append([]byte{0xff, 0xf1, 0x50, 0x80, 0x34, 0x9f, 0xfc}, payload...))
		}
	}
	if err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

func inChunks(b []byte, size int) (chunks []byte) {
	for part := range slices.Chunk(b, size) {
		line := map[bool]string{true: "%x", false: "%X;x=1"}[size == 188]
		chunks = fmt.Appendf(chunks, line+"\r\n%s\r\n", len(part), part)
	}
	return chunks
}

// videoPackets leaves out the tables of MPEG-TS, which a new body repeats.
func videoPackets(b []byte) (video []byte) {
	for p := range slices.Chunk(b, 188) {
		if p[1]&0x1f == 1 {
			video = append(video, p...)
		}
	}
	return video
}

// The comparison covers PTS, DTS, PCR and continuity counters.
func TestTwoBodiesBecomeTheBytesOfOne(t *testing.T) {
	for _, ext := range []string{".flv", ".ts", ".mp3", ".aac"} {
		for _, size := range [][2]int{{1, 7}, {188, 1}, {188, 1000}, {1000, 333}, {1 << 20, 1 << 20}} { // of chunks and reads
			var sent bytes.Buffer
			out := output{chunked: true, write: func(b []byte) { sent.Write(b) }}
			torn := encode(t, ext, 0, 16)
			for _, whole := range [][]byte{torn[:len(torn)-100], encode(t, ext, 10, 120)} {
				d := chunkedBody(ext)
				err := out.switchTo(d, &splice.Lead{})
				for read := range slices.Chunk(inChunks(whole, size[0]), size[1]) {
					err = errors.Join(err, out.forward(d, read))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			sent.WriteString(http1.LastChunk)
			got, err := io.ReadAll(httputil.NewChunkedReader(&sent))
			want := encode(t, ext, 0, 120)
			if ext == ".ts" { // this muxer gives no lengths, so the last frame is still held
				got = videoPackets(got)
				want = videoPackets(encode(t, ext, 0, 119))
			}
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s in %v: %d bytes, %v; want the %d of one body", ext, size, len(got), err, len(want))
			}
		}
	}
}

// encodeUnmarked returns frames as SRS makes them from SRT with intra refresh. Each tenth is a recovery point.
func encodeUnmarked(tb testing.TB, ext string, from, to int) []byte {
	tb.Helper()

	var b bytes.Buffer
	video := &mpegts.Track{Codec: &codecs.H264{}}
	ts := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{video}}
	err := ts.Initialize()
	if ext == ".flv" {
		b.Write(edge.FLV{}.Header(edge.Video))
	}

	for n := from; n < to; n++ {
		units := [][]byte{fmt.Appendf([]byte{0x41}, "frame %d.", n)}
		if n%10 == 0 {
			units = slices.Insert(units, 0, []byte{6, 6, 0x80})
		}

		at := int64(n-from)*40 + 1000
		if ext == ".ts" {
			err = errors.Join(err, ts.WriteH264(video, at*90, at*90, units))
			continue
		}

		data := []byte{0x27, 1, 0, 0, 0}
		for _, unit := range units {
			data = codec.AppendUnit(data, unit)
		}
		b.Write(edge.FLV{}.Append(nil, edge.Message{Type: 9, Timestamp: uint32(at), Data: data}))
	}

	if err != nil {
		tb.Fatal(err)
	}

	return b.Bytes()
}

func TestLongCacheOfTheNextOriginIsNotRepeated(t *testing.T) {
	for _, ext := range []string{".flv", ".ts"} {
		synctest.Test(t, func(t *testing.T) {
			var sent bytes.Buffer
			out := output{write: func(b []byte) { sent.Write(b) }}

			for _, whole := range [][]byte{encodeUnmarked(t, ext, 0, 205), encodeUnmarked(t, ext, 0, 230)} {
				d := chunkedBody(ext)
				err := out.switchTo(d, &splice.Lead{})
				for read := range slices.Chunk(inChunks(whole, 1000), 333) {
					err = errors.Join(err, out.forward(d, read))
				}
				if err != nil {
					t.Fatal(err)
				}
			}

			for n := range 229 { // in MPEG-TS, nothing marks the end of the last frame
				if count := bytes.Count(sent.Bytes(), fmt.Appendf(nil, "frame %d.", n)); count != 1 {
					t.Fatalf("%s: the player gets frame %d %d times", ext, n, count)
				}
			}
		})
	}
}

func FuzzBodies(f *testing.F) {
	for _, ext := range []string{".flv", ".ts", ".mp3", ".aac"} {
		f.Add(ext, inChunks(encode(f, ext, 0, 2), 500))
	}
	f.Fuzz(func(_ *testing.T, ext string, b []byte) {
		if chunkedBody(ext).splitter == nil {
			return
		}
		out := output{chunked: true, write: func([]byte) {}}
		l := &splice.Lead{}
		_ = out.forward(chunkedBody(ext), bytes.Clone(b))
		if next := chunkedBody(ext); out.preview(next, l, b) == nil {
			_ = out.switchTo(next, l)
		}
	})
}

// BenchmarkForward passes 8 KB in SRS's framing: a chunk for each FLV tag or TS packet.
func BenchmarkForward(b *testing.B) {
	tag := edge.FLV{Framing: edge.Chunked}.Append(nil, edge.Message{Type: 9, Data: make([]byte, 8<<10)})
	packets := inChunks(encode(b, ".ts", 0, 14), 188)
	for ext, read := range map[string][]byte{".flv": tag, ".ts": packets} {
		b.Run(ext, func(b *testing.B) {
			out := output{chunked: true, write: func([]byte) {}}
			d := chunkedBody(ext)
			_ = out.forward(d, inChunks(encode(b, ext, 0, 1), 188))
			b.ReportAllocs()
			for b.Loop() {
				_ = out.forward(d, read)
			}
		})
	}
}

func chunkedBody(ext string) *body {
	d := &body{chunked: true}
	d.splitAs(ext)
	return d
}
