package rtctest

import (
	"encoding/binary"

	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

// layers sends simulcast to one player. A header extension names each layer (RFC 8852).
type layers struct {
	sender      *webrtc.RTPSender
	transceiver func() *webrtc.RTPTransceiver
	tracks      []*webrtc.TrackLocalStaticRTP // the smallest first
}

// atLayer is the payload offset of the layer number.
const atLayer = 17

func newLayers(pc *webrtc.PeerConnection, names []string) (*layers, error) {
	l := &layers{}
	for _, name := range names {
		track, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8}, "video", "stream", webrtc.WithRTPStreamID(name))
		if err != nil {
			return nil, err
		}
		if l.sender == nil {
			l.sender, err = pc.AddTrack(track)
		} else {
			err = l.sender.AddEncoding(track)
		}
		if err != nil {
			return nil, err
		}
		l.tracks = append(l.tracks, track)
	}
	l.transceiver = func() *webrtc.RTPTransceiver {
		for _, t := range pc.GetTransceivers() {
			if t.Sender() == l.sender {
				return t
			}
		}
		return nil
	}
	return l, nil
}

// write sends a packet on each layer. Larger layers add filler packets, which Client ignores.
func (l *layers) write(p *rtp.Packet) {
	extensions := l.sender.GetParameters().HeaderExtensions
	for size, track := range l.tracks {
		for i := range size + 1 {
			out := p.Clone()
			out.SequenceNumber = p.SequenceNumber*uint16(size+1) + uint16(i)
			out.Marker = p.Marker && i == size
			if len(out.Payload) == packetSize {
				binary.BigEndian.PutUint16(out.Payload[atLayer:], uint16(size+1))
			}
			if i > 0 {
				out.Payload = out.Payload[:packetSize-1]
				out.Payload[0] = sliceType
			}
			for _, e := range extensions {
				switch e.URI {
				case sdp.SDESMidURI:
					_ = out.SetExtension(uint8(e.ID), []byte(l.transceiver().Mid()))
				case sdp.SDESRTPStreamIDURI:
					_ = out.SetExtension(uint8(e.ID), []byte(track.RID()))
				}
			}
			_ = track.WriteRTP(out)
		}
	}
}
