package srt

import (
	"bytes"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/media/ts"
	"srsx/proxy/srt/wire"
)

// lettered returns the packet of MPEG-TS that a letter stands for.
func lettered(letter rune) []byte {
	pes := func(head string, ms uint64, body string) string {
		stamp := []byte{0x21, 0, 0, 0, 0}
		ts.WriteStamp(stamp, ms*ts.TicksPerMS)
		return head + "\x00\x00\x01\xbd\x00\x00\x80\x80\x05" + string(stamp) + body
	}
	const pmt, delimiter = "\x47\x50\x00\x10\x00\x02\xb0\x17\x00\x01\xc1\x00\x00\xe1\x00\xf0\x00\x0f\xe1\x01\xf0\x00", "\x00\x00\x00\x01\x09\xf0\x00\x00\x01"

	p := bytes.Repeat([]byte{0xff}, ts.PacketSize)
	copy(p, map[rune]string{
		'A': "\x47\x40\x00\x10\x00\x00\xb0\x0d\x00\x01\xc1\x00\x00\x00\x01\xf0\x00", // PAT
		'M': pmt + "\x1b\xe1\x00\xf0\x00",                                           // PMT
		'R': pmt + "\x0f\xe1\x00\xf0\x00",                                           // PMT of a radio
		'K': pes("\x47\x41\x00\x30\x01\x40", 1000, ""),                              // key frame with a mark
		'k': pes("\x47\x41\x00\x10", 1000, delimiter+"\x67"),                        // and without
		'p': pes("\x47\x41\x00\x10", 960, delimiter+"\x41"),                         // another picture
		'e': pes("\x47\x41\x01\x10", 800, ""),                                       // earlier sound
		's': pes("\x47\x41\x01\x10", 990, ""),                                       // sound of the key frame
		'd': pes("\x47\x41\x20\x10", 0, ""),                                         // data
	}[letter])

	return p
}

func TestCleanStart(t *testing.T) {
	type step struct {
		after      time.Duration
		sequence   uint32
		sent, want string // a dash is a null packet
	}

	for name, steps := range map[string][]step{
		"marked":                 {{0, 1, "pAMpsd", "-AM--d"}, {0, 2, "pKesp", "-K-sp"}},
		"unmarked":               {{0, 1, "AMpks", "AM-ks"}},
		"sent again":             {{0, 1, "AMp", "AM-"}, {0, 2, "pKs", "-Ks"}, {0, 1, "AMp", "AM-"}, {0, 2, "pKs", "-Ks"}},
		"lost key frame":         {{0, 2, "AMp", "AM-"}, {0, 1, "K", "-"}, {0, 3, "pK", "-K"}},
		"no key frame":           {{0, 1, "AMp", "AM-"}, {urgentKeyFrameWait + 1, 2, "ps", "ps"}},
		"sound on another clock": {{0, 1, "AMKe", "AMK-"}, {soundWait + 1, 2, "e", "e"}},
		"radio":                  {{0, 1, "ARs", "ARs"}},
		"no MPEG-TS":             {{0, 1, "?", "?"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &leg{flow: &flow{}, established: time.Now()}
			l.start.Store(&cleanStart{})

			for _, s := range steps {
				p := append(binary.BigEndian.AppendUint32(nil, s.sequence), make([]byte, 12)...)
				for _, letter := range s.sent {
					p = append(p, lettered(letter)...)
				}

				time.Sleep(s.after)
				l.flow.next = wire.NextSequence(p, l.flow.next)
				p = l.withCleanStart(p)[wire.HeaderSize:]

				for i, letter := range s.want {
					want := lettered(letter)
					if letter == '-' {
						want = []byte{ts.SyncByte, 0x1f, 0xff}
					}
					if !bytes.HasPrefix(p[i*ts.PacketSize:], want) {
						t.Errorf("%s: packet %d of %s is not %c", name, i, s.sent, letter)
					}
				}
			}
		})
	}
}
