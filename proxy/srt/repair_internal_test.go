package srt

import (
	"encoding/binary"
	"testing"

	"srsx/proxy/srt/wire"
)

func TestPublisherKeepsWhatAnyOriginLacks(t *testing.T) {
	f := &flow{hello: wire.Handshake{Window: 1000}}
	f.request.Publish = true
	old := &leg{flow: f}
	next := &leg{flow: f, later: true, acked: 100}
	f.legs = []*leg{old, next}

	for _, step := range []struct {
		name            string
		old, next, want uint32
	}{
		{"the next origin lacks what came before it", 100, 90, 100},
		{"it has lost a packet", 150, 120, 120},
		{"it is ahead", 160, 170, 160},
		{"it hangs", 700, 170, 700},
	} {
		next.accept(wire.Ack(0, 0, step.next, 9))
		p := wire.Ack(0, 0, step.old, 9)
		passes := old.accept(p)

		if ack, _ := wire.ParseAck(p); !passes || ack.Next != step.want {
			t.Errorf("%s: the publisher gets an ACK of %d (%t); want %d", step.name, ack.Next, passes, step.want)
		}
	}
}

func TestLegsMeetAfterALongWait(t *testing.T) {
	packet := func(sequence, content uint32) []byte {
		header := append(binary.BigEndian.AppendUint32(nil, sequence), make([]byte, 12)...)
		return binary.BigEndian.AppendUint32(header, content)
	}

	m := make(meeting)
	for n := range uint32(maxMeeting + 100) {
		m.see(packet(n, n), false)
	}

	if shift, met := m.see(packet(50, maxMeeting+50), true); !met || shift != maxMeeting {
		t.Errorf("shift = %d, %t; want %d", shift, met, maxMeeting)
	}
}
