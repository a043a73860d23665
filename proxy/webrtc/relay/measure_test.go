package relay

import (
	"encoding/binary"
	"testing"
	"time"
	"unsafe"

	"srsx/proxy/meter"
)

func rtpOf(ssrc uint32, sequence uint16) []byte {
	b := binary.BigEndian.AppendUint16([]byte{0x80, 96}, sequence)
	b = binary.BigEndian.AppendUint32(b, uint32(sequence)*3000)
	return binary.BigEndian.AppendUint32(b, ssrc)
}

func TestPacketsSentAgainAreAPlayersLoss(t *testing.T) {
	f := &flow{relay: &Relay{}}
	for _, sequence := range []uint16{65_534, 65_535, 0, 65_535, 1, 1, 2} {
		f.observeOrigin(rtpOf(7, sequence))
	}
	f.observeOrigin(rtpOf(0, 0))                              // the other track
	f.observeOrigin(rtpOf(9, 40))                             // RTX
	f.observeOrigin(append([]byte{0x80, 200}, random(30)...)) // SRTCP
	if link, _ := f.ViewerLink(); link.Packets != 9 || link.Lost != 3 {
		t.Errorf("link = %+v; want 3 of 9 packets lost", link)
	}
}

// Otherwise a lone player that vanishes looks as if the origin served no WebRTC.
func TestSilentPlayerExpectsNoMedia(t *testing.T) {
	for silence, want := range map[time.Duration]bool{5 * time.Second: false, 10 * time.Second: true} {
		f := &flow{relay: &Relay{}}
		f.relay.clock.Store(int64(silence))

		if link, _ := f.ViewerLink(); link.Resting != want {
			t.Errorf("after %s, it rests: %t; want %t", silence, link.Resting, want)
		}
	}
}

func TestPublishersLossAndOriginsSilence(t *testing.T) {
	f := &flow{relay: &Relay{}, ticket: Ticket{Publish: true, Formats: "96 VP8/90000"}}
	f.relay.clock.Store(1)
	f.startMeasuring(&fakeSession{})
	o := f.publisher.Load()
	var sequence uint16
	send := func(during time.Duration) (overdue time.Duration) {
		for range during / tick {
			sequence++
			o.fromClient(rtpOf(7, sequence))
			f.relay.clock.Add(int64(tick))
		}
		_, origin := o.Links()
		return origin.Unanswered
	}
	report := []byte{0x81, 201, 0, 7}
	for range 6 {
		if overdue := send(3 * time.Second); overdue != 0 {
			t.Fatalf("overdue by %s; want an origin to have its own pace", overdue)
		}
		f.observeOrigin(report)
	}
	sequence += 4
	o.fromClient(report)
	if overdue := send(5 * time.Second); overdue != 2*time.Second-tick {
		t.Errorf("overdue by %s; want about 2 s", overdue)
	}
	if encoder, _ := o.Links(); encoder.Packets != 96 || encoder.Lost != 4 || encoder.Replies != 1 {
		t.Errorf("encoder = %+v; want 96 packets, 4 lost, and 1 reply", encoder)
	}
	if got := o.Media().String(); got != "VP8 28.73 fps" { // 30, less the lost frames
		t.Errorf("media = %q; want what SDP and timestamps tell", got)
	}
}

func TestMeasuringAPlayerTakesLittleMemory(t *testing.T) {
	var f flow
	size := unsafe.Sizeof(f.player) + unsafe.Sizeof(f.publisher) + unsafe.Sizeof(f.ticket.Formats) + unsafe.Sizeof(meter.Session{})
	if size > 200 {
		t.Errorf("%d bytes; want at most 200", size)
	}
}
