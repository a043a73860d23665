package srt

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"srsx/proxy/srt/wire"
)

func TestLegsDoNotMeetAtFiller(t *testing.T) {
	for start, want := range map[string]bool{"\x47\x01\x00\x10": false, "\x47\x41\x00\x10\x00\x00\x01\xe0\x00\x00\x80\x80\x05": true} {
		p := slices.Concat(make([]byte, wire.HeaderSize), []byte(start), bytes.Repeat([]byte{0xff}, 188-len(start)))

		m := make(meeting)
		m.see(p, false)
		if _, met := m.see(p, true); met != want {
			t.Errorf("packets that start with %x: met = %t; want %t", start, met, want)
		}
	}
}

func TestPlayersLegsMeetAtEqualPayloads(t *testing.T) {
	const last = 1<<31 - 1
	packet := func(n uint32, payload string) []byte {
		return append(append(binary.BigEndian.AppendUint32(nil, n), make([]byte, 12)...), payload...)
	}
	f := &flow{meeting: make(meeting), next: last}
	old := &leg{flow: f, next: last}
	next := &leg{flow: f, next: last, later: true}
	f.legs = []*leg{old, next}
	for i, payload := range []string{"\x47\x1f\xff", "a", "b", "c", "d"} {
		old.accept(packet((last+uint32(i))&last, payload))
	}
	if next.accept(packet(last, "\x47\x1f\xff")) || next.accept(packet(0, "b")) {
		t.Error("the player got a packet of the next origin too early")
	}
	f.legs = f.legs[1:]
	f.endMeeting(true)
	if p := packet(1, "c"); !next.accept(p) || wire.Sequence(p) != 2 {
		t.Errorf("packet = %x; want the number that the old origin gave it", p)
	}
	for _, c := range [][2][]byte{
		{wire.Ack(0, 0, 2, 9), wire.Ack(0, 0, 1, 9)},
		{wire.Ack(0, 0, 4, 9), wire.Ack(0, 0, 2, 9)}, // the old origin was ahead
		{wire.AppendControl(nil, wire.ControlNak, 0, 0, 1<<31, 3), wire.AppendControl(nil, wire.ControlNak, 0, 0, 1<<31|last, 1)},
	} {
		wire.ShiftFeedback(c[0], -next.shift, next.next)
		if !bytes.Equal(c[0], c[1]) {
			t.Errorf("feedback = %x; want %x", c[0], c[1])
		}
	}
}
