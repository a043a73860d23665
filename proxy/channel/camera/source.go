package camera

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/pion/srtp/v3"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/rtspwire"
)

// Source is one connection to a camera. Only its caller's goroutine reads the camera's bytes, so the caller can
// recover from any panic. It is not safe for concurrent use.
type Source struct {
	ctx     context.Context //nolint:containedctx // bounds the source
	end     context.CancelCauseFunc
	session *session // nil until it has connected

	origins kind.Dialect

	tracks []track
	out    output
	sound  []byte // see AnnouncedSound
}

// track is an offer that the camera has agreed to send.
type track struct {
	depacketizer

	channel     int
	payloadType int
	keys        *srtp.Context // nil without SRTP
}

// depacketizer turns the packets of one format into messages. It skips a damaged packet, and keeps no part of one.
type depacketizer interface{ read(p packet) }

// output is what all tracks of a camera write to.
type output struct {
	timeline

	now     time.Time // when the current packet came
	queue   []splice.Message
	leftOut Error
}

func (o *output) write(messageType uint8, at time.Duration, data []byte) {
	o.queue = append(o.queue, splice.Message{Type: messageType, Timestamp: millis(at), Data: data})
}

// open returns with the first picture.
func open(ctx context.Context, dialer Dialer, address Address, origins kind.Dialect) (_ *Source, err error) {
	ctx, end := context.WithCancelCause(ctx)
	timeout := time.AfterFunc(answerTimeout, func() { end(errNoAnswer) })
	defer timeout.Stop()

	s := &Source{ctx: ctx, end: end, origins: origins}
	isOpen := false
	defer func() {
		if !isOpen { // also after a panic
			_ = s.Close()
		}
	}()

	err = s.connect(dialer, address, timeout)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}

	err = s.awaitPicture()
	if errors.Is(context.Cause(ctx), errNoAnswer) {
		return nil, errNoPicture
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}

	isOpen = true
	return s, nil
}

// connect follows redirects, until a server has set up the tracks.
func (s *Source) connect(dialer Dialer, first Address, timeout *time.Timer) (err error) {
	address := first
	for range 1 + maxRedirects {
		s.session, err = dial(s.ctx, dialer, address, timeout)
		if err == nil {
			err = s.negotiate()
		}

		refused, _ := errors.AsType[refusalError](err)
		if refused.status == http.StatusUnauthorized && !address.hasHostOf(first) {
			return errOtherHost
		}
		if refused.location == "" {
			return err
		}

		s.session.close()
		*s = Source{ctx: s.ctx, end: s.end, origins: s.origins}
		address, err = address.redirectTo(refused.location)
		if err != nil {
			return err
		}
	}

	return errRedirects
}

func (s *Source) negotiate() error {
	target := s.session.base

	_, err := s.session.ask(request{method: "OPTIONS", target: target})
	refused, isRefused := errors.AsType[refusalError](err)
	lacksOptions := isRefused && refused.status != http.StatusUnauthorized && refused.location == ""
	if err != nil && !lacksOptions {
		return err
	}

	answer, err := s.session.ask(request{"DESCRIBE", target, "Accept: application/sdp\r\n"})
	if err != nil {
		return err
	}

	d := parseDescription(answer, target)
	s.session.base = d.base
	if s.origins.NoG711 {
		d.prefer("MPEG4-GENERIC")
	}
	if s.origins.NoH265 {
		d.prefer("H264")
	}

	return s.setUpTracks(&d)
}

// setUpTracks asks for the first readable video and the first readable sound, in the description's order.
func (s *Source) setUpTracks(d *description) error {
	noVideo := errVideo("no")
	hasVideo := false

	for _, o := range d.tracks {
		isNeeded := (o.isVideo && !hasVideo) || (!o.isVideo && s.sound == nil)
		if !isNeeded || d.isBackChannel(o) {
			continue
		}

		t, unreadable := s.newTrack(o)
		switch {
		case t.depacketizer == nil && o.isVideo:
			noVideo = unreadable
		case t.depacketizer == nil:
			s.out.leftOut = unreadable
		case o.isVideo:
			hasVideo = true
			err := s.setUp(t, o, d.targetOf(o))
			if err != nil {
				return err
			}
		default:
			s.setUpSound(t, o, d.targetOf(o))
		}
	}

	if !hasVideo {
		return noVideo
	}
	return nil
}

// newTrack takes the first readable format of an offer, or says why there is none.
func (s *Source) newTrack(o *offer) (t track, unreadable Error) {
	for _, f := range o.formats {
		t.payloadType = f.payloadType

		switch name, rate, channels := f.split(); {
		case o.isVideo && name == "H264":
			t.depacketizer = newVideo(&s.out, codec.H264, f)
		case o.isVideo && (name == "H265" || name == "HEVC"):
			t.depacketizer = newVideo(&s.out, codec.H265, f)
		case o.isVideo && name == "MP2T":
			t.depacketizer = &transportStream{out: &s.out, prefersH264: s.origins.NoH265}
		case o.isVideo:
			unreadable = errVideo(f.displayName())
		case name == "MPEG4-GENERIC":
			t.depacketizer = newAAC(&s.out, rtspwire.Parameters(f.fmtp))
			unreadable = errBadSound
		case (name == "PCMA" || name == "PCMU") && cmp.Or(rate, g711Rate) == g711Rate && channels <= 1:
			t.depacketizer = newG711(&s.out, name)
		default:
			unreadable = Error{"srsx cannot read " + f.displayName() + " sound", useAAC}
		}

		if t.depacketizer != nil {
			return t, Error{}
		}
	}

	return track{}, unreadable
}

// setUpSound lets the picture play without it. If the connection is lost, the next request fails too.
func (s *Source) setUpSound(t track, o *offer, target string) {
	err := s.setUp(t, o, target)
	if err != nil {
		s.out.leftOut = errRefusedSound
		return
	}

	s.out.leftOut = Error{}
	s.sound = t.depacketizer.(*audio).announcement() //nolint:errcheck // newTrack makes no other for sound
}

func (s *Source) setUp(t track, o *offer, target string) error {
	t.channel = 2 * len(s.tracks)
	transport := fmt.Sprintf("/TCP;unicast;interleaved=%d-%d\r\n", t.channel, t.channel+1)

	answer, err := s.session.ask(request{"SETUP", target, "Transport: RTP/AVP" + transport})
	refused, isRefused := errors.AsType[refusalError](err)
	wantsSRTP := isRefused && o.isSecure && refused.status != http.StatusUnauthorized && s.session.isEncrypted()

	switch {
	case wantsSRTP:
		answer, t.keys, err = s.session.setUpMIKEY(request{"SETUP", target, "Transport: RTP/SAVP" + transport}, o)
	case err == nil && strings.Contains(o.crypto, "inline:"):
		t.keys, err = keysOfSDES(o.crypto)
	}
	if err != nil {
		return err
	}

	if channels, isNamed := rtspwire.Parameters(answer.Header.Get("Transport"))["interleaved"]; isNamed {
		t.channel = rtspwire.Number(channels)
	}
	s.tracks = append(s.tracks, t)

	return nil
}

func (s *Source) awaitPicture() error {
	err := s.session.play()
	for err == nil && len(s.out.queue) == 0 {
		var m rtspwire.Message
		m, err = s.receive()
		if err == nil && !m.IsFrame() && s.session.last.method == "PLAY" {
			err = refusalOf(m)
		}
	}

	s.session.socket.paced.isPlaying = true
	return err
}

// receive reads one message, and gives a frame to its track.
func (s *Source) receive() (rtspwire.Message, error) {
	m, err := s.session.receive()
	if err != nil || !m.IsFrame() {
		return m, err
	}

	s.out.now = time.Now()
	for _, t := range s.tracks {
		if m.Channel == t.channel {
			t.receive(m.Body)
		}
	}

	return m, nil
}

func (t track) receive(frame []byte) {
	if t.keys != nil {
		plain, err := t.keys.DecryptRTP(nil, frame, nil)
		if err == nil { // a relay may pass on the key of packets that it has decrypted
			frame = plain
		}
	}

	p, ok := parsePacket(frame)
	if ok && p.payloadType == t.payloadType {
		t.read(p)
	}
}

// Next returns the next message, which the caller owns. The first picture need not be a key frame.
func (s *Source) Next() (splice.Message, error) {
	for len(s.out.queue) == 0 {
		_, err := s.receive()
		if err != nil {
			return splice.Message{}, explain(cmp.Or(context.Cause(s.ctx), err))
		}
	}

	m := s.out.queue[0]
	s.out.queue[0] = splice.Message{}
	s.out.queue = s.out.queue[1:]

	return m, nil
}

// AnnouncedSound returns the body of a message that shows the format of the sound to come, or nil.
func (s *Source) AnnouncedSound() []byte { return s.sound }

// LeftOut says why the camera's sound is left out, or returns the zero value.
func (s *Source) LeftOut() Error {
	if s.out.hasWrongSound {
		return errSoundClock
	}

	return s.out.leftOut
}

// Close takes a second at most.
func (s *Source) Close() error {
	s.end(net.ErrClosed)
	if s.session != nil {
		s.session.close()
	}

	return nil
}
