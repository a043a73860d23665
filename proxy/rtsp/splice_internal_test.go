package rtsp

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/pion/rtcp"

	"srsx/test/kit/rtsptest"
)

// screen is a player with the timelines before it. Its time is counted in pictures.
type screen struct {
	playing

	next leg
	got  [4][]rtpPacket // by channel
}

func newScreen() *screen {
	media, _ := parseDescription(rtsptest.SDP)

	s := &screen{next: leg{originConn: &originConn{media: media}, lead: newLead(2)}}
	for i, t := range media.tracks {
		s.lines = append(s.lines, timeline{track: t, channel: 2 * i, out: s})
	}

	return s
}

func (s *screen) send(channel int, b []byte) { s.got[channel] = append(s.got[channel], bytes.Clone(b)) }

func timeOf(n int) time.Time { return time.Unix(1, 0).Add(time.Duration(n) * 40 * time.Millisecond) }

// framesOf returns a picture and its silence from an origin with an offset. Every tenth is a key frame.
func framesOf(n int, offset uint32) []rtpPacket {
	frames := []rtpPacket{rtsptest.Picture(n, strconv.Itoa(n)), rtsptest.Sound(n)}
	if n%10 != 0 {
		frames[0].payload()[0] = 0x41
	}

	for i, p := range frames {
		p.set(p.sequence()+uint16(offset), p.stamp()+offset<<i, offset)
	}

	return frames
}

func (s *screen) play(n int, offset uint32) {
	for i, p := range framesOf(n, offset) {
		s.lines[i].play(p, timeOf(n))
	}
}

func (s *screen) readAhead(n int, offset uint32, at time.Time) {
	for i, p := range framesOf(n, offset) {
		s.next.lead.add(&s.lines[i], p, at)
	}
}

const otherOffset = 1<<30 - 12 // its sequence numbers wrap around

func TestMoveIsInvisibleAlsoInSilence(t *testing.T) {
	for ahead := -8; ahead <= 8; ahead++ {
		moved := newScreen()
		for n := 11; n < 23; n++ {
			moved.play(n, 0)
			moved.readAhead(n+ahead, otherOffset, timeOf(n))

			for i, p := range framesOf(n, 0) {
				moved.next.lead.noteSent(&moved.lines[i], p)
			}
		}

		moved.join(&moved.next, timeOf(23))
		for n := 23 + ahead; n < 40; n++ {
			moved.play(n, otherOffset)
		}

		stayed := newScreen()
		for n := 11; n < 40; n++ {
			stayed.play(n, 0)
		}

		if !slices.EqualFunc(slices.Concat(moved.got[:]...), slices.Concat(stayed.got[:]...), slices.Equal) {
			t.Errorf("with the next origin %d pictures ahead, the player gets %q", ahead, moved.got)
		}
	}
}

func TestAfterACrashTheClockGoesOnFromAKeyFrame(t *testing.T) {
	for offset, delay := range map[uint32]int{otherOffset: 0, 0: 7} { // the encoder's own timestamps need no clock
		s := newScreen()
		s.play(1, 0)

		for n := 55; n < 65; n++ {
			s.readAhead(n, offset, timeOf(max(n, 62)+delay)) // the first come late
		}
		s.join(&s.next, timeOf(65+delay))

		for track, n := range []int{60, 55} {
			want := framesOf(n, 0)[track]
			want.set(2, want.stamp(), 0)

			if got := s.got[2*track][1]; !bytes.Equal(got, want) {
				t.Errorf("offset %d: got %x; want %x", offset, got, want)
			}
		}
	}
}

func TestNewParameterSetsPrecedeTheKeyFrame(t *testing.T) {
	s := newScreen()
	s.play(1, 0)

	s.next.media.tracks[0].fmtp = "sprop-parameter-sets=c3Bz,cHBz"
	s.join(&s.next, timeOf(50))
	s.play(50, otherOffset)

	for i, want := range []string{"A1", "sps", "pps", "e50"} {
		if p := s.got[0][i]; string(p.payload()) != want || int(p.sequence()) != i+1 {
			t.Errorf("packet %d is %q; want %s", i+1, p, want)
		}
	}
}

func TestSenderReportsHideAnotherWallClock(t *testing.T) {
	reportOf := func(n int, offset uint32, seconds uint64) []byte {
		b := binary.BigEndian.AppendUint32([]byte{0x80, 200, 0, 6}, offset)
		b = binary.BigEndian.AppendUint64(b, seconds<<32)
		b = binary.BigEndian.AppendUint32(b, framesOf(n, offset)[0].stamp())

		return append(b, "packoctsBYE"...)
	}

	s := newScreen()
	s.play(25, 0)
	s.lines[0].report(reportOf(25, 0, 1001))

	s.join(&s.next, timeOf(100))
	s.play(100, otherOffset)
	s.lines[0].report(reportOf(100, otherOffset, 77))

	if got, want := s.got[1][1], reportOf(100, 0, 1004)[:20]; bytes.Contains(got, []byte("BYE")) || !bytes.HasPrefix(got, want) {
		t.Errorf("got %x; want %x and two counts", got, want)
	}
}

func TestSenderReportsOfAllTracksHaveOneCNAME(t *testing.T) {
	s := newScreen()

	for track := range s.lines {
		source := uint32(7 + track)
		bare, _ := rtcp.SenderReport{SSRC: source, NTPTime: 1}.Marshal() // it has no blocks
		s.lines[track].report(bare)

		want := rtcp.NewCNAMESourceDescription(source, "srsx")

		got, err := rtcp.Unmarshal(s.got[2*track+1][0])
		if err != nil || len(got) != 2 || !reflect.DeepEqual(got[1], want) {
			t.Errorf("got %v, %v; want a report and %v", got, err, want)
		}
	}
}

func TestLostDatagramHoldsUpTheOthersOnlyBriefly(t *testing.T) {
	var r reorderer
	var got []uint16

	for at, n := range []int{65535, 1, 0, 0, 3, 3, 4, 5, 2, 6} {
		r.add(rtsptest.Sound(n), timeOf(at), func(p rtpPacket) { got = append(got, p.sequence()) })
	}

	if want := []uint16{65535, 0, 1, 3, 4, 5, 6}; !slices.Equal(got, want) {
		t.Errorf("got %d; want %d", got, want)
	}
}

func FuzzNextOrigin(f *testing.F) {
	f.Add(rtsptest.SDP, rtsptest.Picture(1, "a"))
	f.Fuzz(func(t *testing.T, sdp string, b []byte) {
		media, err := parseDescription(sdp)
		if err != nil || !isRTP(0, b) {
			return
		}

		media.declareFragments()

		passedOn, err := parseDescription(media.text)
		if err != nil || !slices.EqualFunc(media.tracks, passedOn.tracks, hasSameDecoder) {
			t.Errorf("%q has other tracks: %v", media.text, err)
		}

		s := newScreen()
		s.play(1, 0)
		s.lines[0].change(media.tracks[0], meeting{}, clock{}, timeOf(2))
		s.lines[0].play(bytes.Clone(b), timeOf(3))
		s.lines[0].report(bytes.Clone(b))
	})
}
