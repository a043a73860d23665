package fanout

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pion/rtcp"

	"srsx/proxy/media/packet"
	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/sdp"
	"srsx/proxy/webrtc/secure"
)

// Viewer is one client of a stream. It implements relay.Endpoint.
type Viewer struct {
	stream *Stream
	dtls   *secure.Conn
	send   func(b []byte, out *datagram.Sender)
	ctx    context.Context //nolint:containedctx // ends with Close, which may come before Run
	end    context.CancelCauseFunc

	mu       sync.Mutex // guards the fields below
	outputs  [kinds]output
	selector layerSelector
	feedback feedback
	keys     secure.Keys // zero until the handshake completes
}

// Join answers an offer, without candidates. layer selects a simulcast layer; empty means automatic.
// Errors are [ErrOffer] and [ErrCodec].
func (s *Stream) Join(offer []byte, layer string, local *secure.Identity, credentials sdp.Credentials) (v *Viewer, answer string, err error) {
	s.mu.RLock()
	codecs := s.codecs
	s.mu.RUnlock()
	a, err := accept(offer, codecs, credentials, local.Fingerprint)
	if err != nil {
		return nil, "", err
	}
	v = &Viewer{stream: s, dtls: secure.NewConn(local, secure.Partner{Fingerprint: a.fingerprint}), selector: layerSelector{requested: layer}}
	v.ctx, v.end = context.WithCancelCause(context.Background())
	for k := range kinds {
		v.outputs[k].types = a.payloads[k]
	}
	return v, a.answer, nil
}

// supports reports whether the viewer negotiated one of the codecs for each kind that it receives.
func (v *Viewer) supports(codecs []Codec) bool {
	for k := range kinds {
		types := v.outputs[k].types
		of := ofKind(codecs, k)
		if types != nil && len(of) > 0 && !slices.ContainsFunc(of, func(c Codec) bool { return types[c.Payload&127] != 0 }) {
			return false
		}
	}
	return true
}

// Run completes the DTLS handshake, then serves the stream until either side closes.
func (v *Viewer) Run(send func(b []byte, out *datagram.Sender)) error {
	v.send = send
	keys, err := v.dtls.Handshake(v.ctx, func(b []byte) { send(b, nil) })
	if err != nil {
		return err
	}

	v.mu.Lock()
	v.keys = keys
	v.mu.Unlock()

	v.stream.join(v)
	defer v.stream.leave(v)
	defer context.AfterFunc(v.ctx, v.dtls.Close)()
	v.dtls.Wait()

	if cause := context.Cause(v.ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}

	return nil
}

// Close ends the viewer.
func (v *Viewer) Close() { v.end(nil) }

// follow sends the track's packets that the viewer has not received yet.
func (v *Viewer) follow(buf *sendBuffer, t *track) {
	defer panics.Recover(v.end)
	v.mu.Lock()
	defer v.mu.Unlock()
	o := &v.outputs[t.kind]
	if o.types == nil || v.keys.Out == nil {
		return
	}
	if o.track != t || o.source != t.source {
		begin, ok := v.enterLocked(o, t)
		if !ok {
			return
		}
		o.begin(t, begin)
	}
	for ; o.next < t.next; o.next++ {
		b := t.get(o.next)
		if b == nil {
			continue // lost upstream
		}
		if !o.due(binary.BigEndian.Uint32(b[4:]), t.stamp) {
			return
		}
		v.sendLocked(buf, o, b, o.next)
	}
	o.live = min(o.live, o.next)
}

// enterLocked returns where the viewer starts on t, or false if it must wait or wants another
// layer. Stream.mu must be held too.
func (v *Viewer) enterLocked(o *output, t *track) (index uint64, ok bool) {
	layers := v.stream.tracks[t.kind]
	if v.selector.pick(layers, time.Now()) != t {
		return 0, false
	}
	if o.track != t && slices.Contains(layers, o.track) {
		index = t.key // a layer switch needs a fresh key frame
		ok = t.key >= t.sent
	} else {
		index, ok = t.start()
	}
	if !ok {
		v.stream.wantKeyFrame()
	}
	return index, ok
}

// sendLate sends a late packet if the viewer is already past it.
func (v *Viewer) sendLate(buf *sendBuffer, t *track, index uint64) {
	defer panics.Recover(v.end)
	v.mu.Lock()
	defer v.mu.Unlock()
	o := &v.outputs[t.kind]
	if o.types != nil && v.keys.Out != nil && o.track == t && o.source == t.source && index < o.next && index-o.shift >= o.first {
		v.sendLocked(buf, o, t.get(index), index)
	}
}

func (v *Viewer) sendLocked(buf *sendBuffer, o *output, data []byte, index uint64) {
	b := buf.reserve(len(data))
	copy(b, data)
	if !o.rewriteHeader(b, index) {
		return
	}
	sealed, err := v.keys.Out.EncryptRTP(b, b, &buf.header)
	if err != nil {
		return // the key is used up, after 2^48 packets
	}
	buf.commit(len(sealed))
	v.send(sealed, &buf.out)
	o.newest = binary.BigEndian.Uint32(sealed[4:])
	o.credit = min(o.credit+1, o.maxCredit())
	o.packets++
	o.bytes += uint32(len(data) - packet.HeaderSize)
}

// report sends a sender report.
func (v *Viewer) report(t *track, ntp uint64, stamp uint32) {
	defer panics.Recover(v.end)
	v.mu.Lock()
	defer v.mu.Unlock()
	o := &v.outputs[t.kind]
	if v.keys.Out == nil || o.track != t {
		return
	}
	b := v.keys.EncryptRTCP(&rtcp.SenderReport{SSRC: t.kind.ssrc(), NTPTime: ntp, RTPTime: stamp + o.lead, PacketCount: o.packets, OctetCount: o.bytes})
	if b != nil {
		v.feedback.noteSenderReport(ntp)
		v.send(b, nil)
	}
}

// Receive handles DTLS and SRTCP from the client.
func (v *Viewer) Receive(b []byte, out *datagram.Sender) {
	if secure.IsDTLS(b) {
		v.dtls.Receive(b)
		return
	}
	layers := v.stream.layers() // before v.mu, for the lock order
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, p := range v.keys.DecryptRTCP(b) {
		switch p := p.(type) {
		case *rtcp.TransportLayerNack:
			v.repairLocked(p, out)
		case *rtcp.PictureLossIndication, *rtcp.FullIntraRequest:
			v.stream.wantKeyFrame()
		case *rtcp.ReceiverReport:
			v.onReportsLocked(p.Reports, layers)
		case *rtcp.SenderReport:
			v.onReportsLocked(p.Reports, layers)
		default:
		}
	}
}

// repairLocked answers a NACK from the ring.
func (v *Viewer) repairLocked(lost *rtcp.TransportLayerNack, out *datagram.Sender) {
	k := Video
	if lost.MediaSSRC == Audio.ssrc() {
		k = Audio
	}
	o := &v.outputs[k]
	if o.track == nil {
		return
	}
	for _, pair := range lost.Nacks {
		pair.Range(func(sequence uint16) bool {
			if index, ok := o.find(sequence); ok && o.credit > 0 {
				o.credit--
				if k == Video {
					v.selector.resent++
				}
				v.resendLocked(o, o.track.copy(index), index, out)
			}
			return o.credit > 0
		})
	}
}

func (v *Viewer) resendLocked(o *output, b []byte, index uint64, out *datagram.Sender) {
	if b == nil || !o.rewriteHeader(b, index) {
		return
	}

	v.feedback.requested++ // a packet that the pull lacks too says nothing of the viewer's link
	if sealed, err := v.keys.Out.EncryptRTP(nil, b, nil); err == nil {
		v.send(sealed, out)
	}
}

func (v *Viewer) onReportsLocked(reports []rtcp.ReceptionReport, layers []*track) {
	for _, r := range reports {
		v.feedback.noteReception(r)
		if r.SSRC == Video.ssrc() {
			v.selector.onReport(r, &v.outputs[Video], layers, time.Now())
		}
	}
}
