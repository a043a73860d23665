// Package cameratest imitates a camera with the RTSP server of gortsplib.
package cameratest

import (
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph264"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph265"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
	"github.com/pion/rtp"

	"srsx/lb/jobs"
	"srsx/test/kit/clips"
)

// Password is that of the user admin.
const Password = "secret"

const videoType = 96

// Config describes a camera. The zero value sends H.264 that cannot be decoded, and needs no ffmpeg.
type Config struct {
	// Clip is repeated after its first GOP. Its parameter sets are only in the stream, and its sound is not sent.
	Clip      *clips.Clip
	Video     format.Format // announced in place of the real codec
	Sound     format.Format // gets 320 bytes for each picture; nil: none
	TLS       *tls.Config
	NeedsSRTP bool         // with TLS: it refuses tracks without SRTP
	Listener  net.Listener // default: a free port of loopback
}

// Camera has the path /stream1, with any query.
type Camera struct {
	Address     string       // with the login
	Connections atomic.Int32 // that are open
	Refusals    atomic.Int32 // of wrong passwords

	stream    *gortsplib.ServerStream
	needsSRTP bool
}

// Start runs a camera until the test ends.
func Start(tb testing.TB, config Config) *Camera {
	tb.Helper()

	config.complete(tb)
	address := url.URL{Scheme: "rtsp", User: url.UserPassword("admin", Password), Host: config.Listener.Addr().String(), Path: "/stream1"}
	if config.TLS != nil {
		address.Scheme = "rtsps"
	}

	c := &Camera{Address: address.String(), needsSRTP: config.NeedsSRTP}
	server := &gortsplib.Server{
		Handler: handler{c}, RTSPAddress: address.Host, WriteQueueSize: 2048,
		Listen:    func(string, string) (net.Listener, error) { return config.Listener, nil },
		TLSConfig: config.TLS,
	}
	session := &description.Session{Medias: []*description.Media{{Type: description.MediaTypeVideo, Formats: []format.Format{config.Video}}}}
	if config.Sound != nil {
		session.Medias = append(session.Medias, &description.Media{Type: description.MediaTypeAudio, Formats: []format.Format{config.Sound}})
	}
	c.stream = &gortsplib.ServerStream{Server: server, Desc: session}

	must(tb, server.Start())
	tb.Cleanup(server.Close)
	must(tb, c.stream.Initialize())
	tb.Cleanup(c.stream.Close)

	var e encoder = &rtph264.Encoder{PayloadType: config.Video.PayloadType(), PacketizationMode: 1}
	if config.Clip.HEVC {
		e = &rtph265.Encoder{PayloadType: videoType}
	}
	must(tb, e.Init())

	var sending sync.WaitGroup
	tb.Cleanup(sending.Wait)
	sending.Go(func() { c.send(tb.Context(), config, e) })

	return c
}

func (c *Config) complete(tb testing.TB) {
	if c.Clip == nil {
		units := [][]byte{{0x67, 0x42, 0xc0, 0x0b, 0xda, 0x0a, 0x37, 0xe4, 0xc0}, {0x68, 0xce, 0x0f, 0xc8}, {0x65, 0x88, 0x84}}
		c.Clip = &clips.Clip{GOP: clips.PictureTime, Frames: []clips.Frame{{Track: clips.Picture, Units: units}}}
	}
	if c.Clip.HEVC {
		c.Video = &format.H265{PayloadTyp: videoType}
	}
	if c.Video == nil {
		c.Video = &format.H264{PayloadTyp: videoType, PacketizationMode: 1}
	}

	if c.Listener == nil {
		var err error
		c.Listener, err = new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
		must(tb, err)
	}
}

func must(tb testing.TB, err error) {
	if err != nil {
		tb.Fatal(err)
	}
}

type encoder interface {
	Init() error
	Encode(units [][]byte) ([]*rtp.Packet, error)
}

func (c *Camera) send(ctx context.Context, config Config, e encoder) {
	const samples = 320 // of one picture's time

	var gop []clips.Frame
	for _, f := range config.Clip.Frames {
		if f.Track == clips.Picture && len(gop) < int(config.Clip.GOP/clips.PictureTime) {
			gop = append(gop, config.Clip.Fill(f))
		}
	}

	start := time.Now()
	for n := 0; ctx.Err() == nil; n++ {
		at := time.Duration(n) * clips.PictureTime
		jobs.Sleep(ctx, time.Until(start.Add(at)))

		f := gop[n%len(gop)]
		packets, _ := e.Encode(f.Units) // a test would miss its pictures
		for _, packet := range packets {
			packet.Timestamp = uint32((at + f.PTS - f.DTS).Milliseconds() * 90)
			_ = c.stream.WritePacketRTP(c.stream.Desc.Medias[0], packet)
		}

		if config.Sound != nil {
			header := rtp.Header{Version: 2, PayloadType: config.Sound.PayloadType(), SequenceNumber: uint16(n), Timestamp: uint32(n * samples)}
			_ = c.stream.WritePacketRTP(c.stream.Desc.Medias[1], &rtp.Packet{Header: header, Payload: make([]byte, samples)})
		}
	}
}

type handler struct{ *Camera }

func (h handler) OnConnOpen(*gortsplib.ServerHandlerOnConnOpenCtx)   { h.Connections.Add(1) }
func (h handler) OnConnClose(*gortsplib.ServerHandlerOnConnCloseCtx) { h.Connections.Add(-1) }

func (handler) OnStreamWriteError(*gortsplib.ServerHandlerOnStreamWriteErrorCtx) {}

func (h handler) OnDescribe(r *gortsplib.ServerHandlerOnDescribeCtx) (*base.Response, *gortsplib.ServerStream, error) {
	switch {
	case !r.Conn.VerifyCredentials(r.Request, "admin", Password):
		h.Refusals.Add(int32(len(r.Request.Header["Authorization"])))
		return &base.Response{StatusCode: base.StatusUnauthorized}, nil, liberrors.ErrServerAuth{}
	case r.Path == "/circle":
		return &base.Response{StatusCode: base.StatusFound, Header: base.Header{"Location": {r.Request.URL.String()}}}, nil, nil
	case r.Path != "/stream1":
		return &base.Response{StatusCode: base.StatusNotFound}, nil, nil
	default:
		return &base.Response{StatusCode: base.StatusOK}, h.stream, nil
	}
}

func (h handler) OnSetup(r *gortsplib.ServerHandlerOnSetupCtx) (*base.Response, *gortsplib.ServerStream, error) {
	if h.needsSRTP && r.Transport.Profile != headers.TransportProfileSAVP {
		return &base.Response{StatusCode: base.StatusUnsupportedTransport}, nil, nil
	}

	return &base.Response{StatusCode: base.StatusOK}, h.stream, nil
}

func (handler) OnPlay(*gortsplib.ServerHandlerOnPlayCtx) (*base.Response, error) {
	return &base.Response{StatusCode: base.StatusOK}, nil
}
