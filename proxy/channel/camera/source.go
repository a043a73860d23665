package camera

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

const (
	maxRedirects = 5
	queueLength  = 64 // messages
)

// Source is one connection to a camera.
type Source struct {
	ctx      context.Context //nolint:containedctx // bounds the source
	end      context.CancelCauseFunc
	client   *gortsplib.Client
	dialer   Dialer
	dials    int
	login    login
	timeline timeline // only the client's reader uses it
	messages chan splice.Message

	isPlaying   atomic.Bool
	hasBadSound atomic.Bool // in the SDP
	leftOut     Error
}

// track turns the packets of one codec into messages. It skips a damaged packet.
type track interface {
	read(packet *rtp.Packet, now time.Time) []splice.Message
}

func open(ctx context.Context, dialer Dialer, address *url.URL) (*Source, error) {
	ctx, end := context.WithCancelCause(ctx)
	s := &Source{ctx: ctx, end: end, dialer: dialer, login: login{user: address.User}, messages: make(chan splice.Message, queueLength)}
	s.client = &gortsplib.Client{
		Scheme: address.Scheme, Host: address.Host, Protocol: new(gortsplib.ProtocolTCP), UserAgent: "srsx", DialContext: s.dial,
		ReadTimeout:  time.Hour, // the channel watches for silence
		WriteTimeout: 2 * openTimeout,
		OnRequest:    s.login.sign, OnResponse: s.onResponse,

		// By default, these write to the standard log.
		OnPacketsLost: func(uint64) {}, OnDecodeError: func(error) {}, OnTransportSwitch: func(error) {},
	}

	err := s.client.Start()
	if err != nil {
		end(err)
		return nil, err
	}
	context.AfterFunc(ctx, s.client.Close)

	timeout := time.AfterFunc(openTimeout, func() { end(errNoAnswer) })
	defer timeout.Stop()

	err = s.play((*base.URL)(address))
	if err != nil {
		end(err)
		s.client.Close()
		return nil, context.Cause(ctx)
	}

	s.isPlaying.Store(true)
	go func() { end(s.client.Wait()) }()

	return s, nil
}

// dial uses the source's context, because the dialer may read its values.
func (s *Source) dial(_ context.Context, network, address string) (net.Conn, error) {
	if s.dials > maxRedirects {
		return nil, errRedirects
	}
	s.dials++

	conn, err := s.dialer.DialContext(s.ctx, network, address) //nolint:contextcheck // see above
	if err != nil {
		return nil, err
	}

	// The client gets time to send TEARDOWN. By itself, it would wait for a handshake of TLS for ever.
	context.AfterFunc(s.ctx, func() { _ = conn.SetDeadline(time.Now().Add(time.Second)) }) //nolint:contextcheck // see above
	return newBatchedConn(conn, &s.isPlaying), nil
}

func (s *Source) play(address *base.URL) error {
	var session *description.Session
	err := s.login.ask(func() (err error) {
		session, _, err = s.client.Describe(address)
		return err
	})
	if err != nil {
		return err
	}

	hasVideo, offered, err := s.setUp(session, description.MediaTypeVideo)
	if err != nil {
		return err
	}
	if !hasVideo {
		return Error{"the camera sends " + cmp.Or(offered, "no") + " video", "set its video to H.264 or H.265"}
	}

	hasSound, offered, err := s.setUp(session, description.MediaTypeAudio)
	switch {
	case err != nil: // if the connection is lost, PLAY fails too
		s.leftOut = errRefusedSound
	case offered != "":
		s.leftOut = Error{"srsx cannot read " + offered, "for sound, set the camera or encoder to AAC"}
	case !hasSound && s.hasBadSound.Load():
		s.leftOut = errBadSound
	}

	return s.login.ask(func() error {
		_, err := s.client.Play(nil)
		return err
	})
}

// setUp asks for the first readable track of a type. Without one, it names the codec that is offered, if any.
func (s *Source) setUp(session *description.Session, kind description.MediaType) (found bool, offered string, err error) {
	for _, media := range session.Medias {
		if media.Type != kind || media.IsBackChannel {
			continue
		}

		for _, f := range media.Formats {
			t, unreadable := newTrack(f, &s.timeline)
			if unreadable != nil {
				offered = nameOf(f)
				continue
			}

			address, _ := media.URL(session.BaseURL)
			if address == nil { // gortsplib would panic, on a goroutine of its own
				return false, "", errTrackName
			}

			err = s.login.ask(func() error {
				_, refused := s.client.Setup(session.BaseURL, media, 0, 0)
				return refused
			})
			if err != nil {
				return false, "", err
			}

			s.client.OnPacketRTP(media, f, func(packet *rtp.Packet) { s.receive(t, packet) })
			return true, "", nil
		}
	}

	return false, offered, nil
}

func newTrack(f format.Format, line *timeline) (track, error) {
	switch f := f.(type) {
	case *format.H264:
		return newH264(f, line)
	case *format.H265:
		return newH265(f, line)
	case *format.MPEG4Audio:
		return newAAC(f, line)
	case *format.G711:
		return newG711(f, line)
	default:
		return nil, errors.ErrUnsupported
	}
}

func nameOf(f format.Format) string {
	switch f.(type) {
	case *format.MJPEG:
		return "M-JPEG"
	case *format.MPEG4Video:
		return "MPEG-4"
	case *format.MPEG1Video, *format.MPEG1Audio:
		return "MPEG-1 or MPEG-2"
	default:
		return fmt.Sprintf("%.32q", f.RTPMap())
	}
}

func (s *Source) receive(t track, packet *rtp.Packet) {
	defer panics.Recover(s.end)

	for _, m := range t.read(packet, time.Now()) {
		select {
		case s.messages <- m:
		case <-s.ctx.Done():
			return
		}
	}
}

// Next returns the next message, which the caller owns. The first picture need not be a key frame.
func (s *Source) Next() (splice.Message, error) {
	select {
	case m := <-s.messages:
		return m, nil
	case <-s.ctx.Done():
		return splice.Message{}, explain(context.Cause(s.ctx))
	}
}

// LeftOut says why the camera's sound is left out, or returns the zero value.
func (s *Source) LeftOut() Error { return s.leftOut }

// Close returns when the connection is closed.
func (s *Source) Close() error {
	s.end(net.ErrClosed)
	s.client.Close()

	return nil
}
