package splice

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"srsx/proxy/media/ts"
)

// packetsOf cuts a PES packet or a table into packets without counters.
func packetsOf(pid uint16, unit []byte) (b []byte) {
	for part := range slices.Chunk(unit, ts.PacketSize-4) {
		p := bytes.Repeat([]byte{0xff}, ts.PacketSize)
		copy(p, append([]byte{ts.SyncByte, byte(pid >> 8), byte(pid), 0x10}, part...))
		b = append(b, p...)
	}

	b[1] |= 0x40
	return b
}

func stampedPES(id, n byte, ticks uint64) []byte {
	pes := []byte{0, 0, 1, id, 0, 178, 0x84, 0x80, 5, 0x21, 0, 0, 0, 0}
	ts.WriteStamp(pes[9:], ticks)

	return append(pes, bytes.Repeat([]byte{n}, 170)...)
}

// cueOf returns a table of SCTE-35 with size bytes after its length.
func cueOf(n byte, size int, adjustment uint64) []byte {
	b := binary.BigEndian.AppendUint64([]byte{0, 0xfc}, uint64(0x3000|size)<<48|adjustment%ts.ClockWrap)
	b = append(b, bytes.Repeat([]byte{n}, size-10)...)

	crc := ^uint32(0)
	for _, c := range b[1:] {
		crc ^= uint32(c) << 24
		for range 8 {
			crc = crc<<1 ^ crc>>31*0x04c11db7
		}
	}

	return binary.BigEndian.AppendUint32(b, crc)
}

// passenger returns the data that goes with picture n.
type passenger func(n byte, ticks uint64) []byte

func passengers() map[string]passenger {
	return map[string]passenger{
		"KLV without a PTS": func(n byte, _ uint64) []byte {
			return append([]byte{0, 0, 1, 0xbd, 0, 178, 0x84, 0, 0}, bytes.Repeat([]byte{n}, 175)...)
		},
		"data that looks like a PTS":      func(n byte, _ uint64) []byte { return stampedPES(0xbf, n, 0) },
		"early subtitles":                 func(n byte, ticks uint64) []byte { return stampedPES(0xbd, n, ticks+4000*ts.TicksPerMS) },
		"another clock":                   func(n byte, ticks uint64) []byte { return stampedPES(0xbd, n, ticks+ts.ClockWrap/2) },
		"cue":                             func(n byte, ticks uint64) []byte { return cueOf(n, 30, ticks) },
		"cue with its CRC in two packets": func(n byte, ticks uint64) []byte { return cueOf(n, 182, ticks) },
	}
}

// feedWith returns 40 pictures with sound and data.
func feedWith(t *testing.T, data passenger, fromMS int64) []Message {
	t.Helper()

	var stream []byte
	n := byte(0)
	for _, m := range readAll(t, muxTS(t, fromMS*ts.TicksPerMS, 40)) {
		stream = append(stream, m.Data...)
		if ts.StartsVideo(m.Data) {
			stream = append(stream, packetsOf(0x120, data(n, uint64(m.Timestamp)*ts.TicksPerMS))...)
			n++
		}
	}

	return readAll(t, stream)
}

// delivered returns the payloads that a player gets, without PAT and PMT.
func delivered(line *Timeline, feed []Message) (payloads []byte) {
	for _, m := range feed {
		ok := true
		if line != nil {
			m, ok = line.Retime(m)
		}

		for p := range slices.Chunk(m.Data, ts.PacketSize) {
			if ok && m.Type != tsTables {
				payloads = append(payloads, ts.Payload(p)...)
			}
		}
	}

	return payloads
}

func TestPassengersChangeNoTimestamp(t *testing.T) {
	for name, data := range passengers() {
		feed := feedWith(t, data, 50_000)
		feed = slices.Concat(readAll(t, packetsOf(0x120, data(99, 0))), feed) // a pull may start before the tables

		want := delivered(nil, feed)
		if !bytes.Equal(delivered(&Timeline{}, feed), want) {
			t.Errorf("%s: the stream has changed", name)
		}
	}
}

func TestPassengersKeepTheirPlaceThroughAShift(t *testing.T) {
	for name, data := range passengers() {
		for cut := 70; cut < 74; cut++ { // after each kind of message in the third GOP
			old := feedWith(t, data, 50_000)
			want := delivered(nil, old)

			next := feedWith(t, data, 90_000)
			from := slices.IndexFunc(next, func(m Message) bool { return m.Timestamp == 90_800 && m.Type == tsKeyFrame })

			var line Timeline
			got := delivered(&line, old[:cut])
			line.Switch()
			got = append(got, delivered(&line, next[from:])...)

			if !bytes.Equal(got, want) {
				t.Errorf("%s, cut after %d messages: the %d bytes differ from the encoder's %d", name, cut, len(got), len(want))
			}
		}
	}
}

func TestLanguagesMayLagBehindEachOther(t *testing.T) {
	const pat = "\x00\x00\xb0\x0d\x00\x01\xc1\x00\x00" + "\x00\x01\xf0\x00" + "CRC."
	const pmt = "\x00\x02\xb0\x1c\x00\x01\xc1\x00\x00\xe1\x01\xf0\x00" + "\x0f\xe1\x01\xf0\x00\x0f\xe2\x01\xf0\x00\x0f\xe3\x01\xf0\x00" + "CRC."

	stream := slices.Concat(packetsOf(0, []byte(pat)), packetsOf(0x1000, []byte(pmt)))
	for n := range 5 {
		for i, pid := range []uint16{0x101, 0x201, 0x301} {
			stream = append(stream, packetsOf(pid, stampedPES(0xc0, byte(n), uint64(9000+200*n-150*i)*ts.TicksPerMS))...)
		}
	}

	var line Timeline
	delivered(&line, readAll(t, stream))
	if line.Shift() != 0 {
		t.Errorf("the sound has moved by %d ms", line.Shift())
	}
}

func TestCueStillNamesItsPictureAfterACrash(t *testing.T) {
	feed := feedWith(t, passengers()["cue"], 50_000)

	var line Timeline
	delivered(&line, feed[:20])
	line.Switch()
	delivered(&line, feed[70:])

	if line.Shift() != 0 {
		t.Errorf("the pictures have moved by %d ms against the earlier cues", int32(line.Shift()))
	}
}
