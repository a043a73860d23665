package packetizer

import (
	"fmt"

	"github.com/pion/rtp"
)

// maxPayload is in bytes. With all headers, a packet fits into the 1,420 bytes of a WireGuard tunnel.
const maxPayload = 1360

// Payload types (RFC 3551, section 6).
const (
	typePCMU  = 0
	typePCMA  = 8
	typeMPA   = 14
	typeVideo = 96
	typeSound = 97
)

// videoRate is the RTP clock of all video and of MP3, in Hz.
const videoRate = 90_000

// payload is how RTP carries a codec. It has no encoder if the codec is not supported.
type payload struct {
	number     uint8
	name       string
	rate       int32  // of the clock, in Hz
	channels   uint8  // 0 if the SDP has none
	parameters string // of sound, for a=fmtp
	encoder    encoder
}

func (p *payload) rtpMap() string {
	if p.channels == 0 {
		return fmt.Sprintf("%s/%d", p.name, p.rate)
	}

	return fmt.Sprintf("%s/%d/%d", p.name, p.rate, p.channels)
}

// encoder splits one frame into packets, whose timestamps count from the start of the frame.
type encoder interface {
	Init() error
	Encode(units [][]byte) ([]*rtp.Packet, error)
}

// frameEncoder is for a codec whose frames have only one unit.
type frameEncoder interface {
	Init() error
	Encode(frame []byte) ([]*rtp.Packet, error)
}

// oneUnit makes an [encoder] of a [frameEncoder].
type oneUnit struct{ frameEncoder }

func (e oneUnit) Encode(units [][]byte) ([]*rtp.Packet, error) {
	return e.frameEncoder.Encode(units[0])
}
