package rtmp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp/wire"
)

// Source is the [edge.Source] that plays streams over RTMP.
type Source struct{ config Config }

// NewSource returns a source. It uses only the settings that concern origins.
func NewSource(config Config) *Source { return &Source{config: NewServer(config).config} }

// Open implements edge.Source.
func (s *Source) Open(ctx context.Context, session proxy.Session, ask edge.Request) (edge.Feed, error) {
	player, play := s.player(session.Origin(), ask)
	// A name that a viewer has escaped must not turn into another one upstream.
	target, err := player.identify(play.command)
	if err != nil || slices.ContainsFunc(append(target.Aliases, target.Stream), func(read lb.Stream) bool {
		return read.App != ask.Stream.App || read.Name != ask.Stream.Name
	}) {
		return nil, proxy.ErrAmbiguous
	}
	up, err := player.openUpstream(ctx, session, play)
	if err != nil {
		return nil, err
	}
	f := &feed{upstream: up}
	if err := f.awaitStart(s.config.StepTimeout); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// player returns a client without a connection, as if it had just sent play.
func (s *Source) player(origin lb.Origin, ask edge.Request) (*client, start) {
	host := ask.Stream.VHost
	if host == lb.DefaultVHost && len(origin.Endpoints.RTMP) > 0 {
		host = origin.Endpoints.RTMP[0]
	}
	connect := wire.Object{Props: []wire.Property{
		{Name: "app", Value: ask.Stream.App},
		{Name: "flashVer", Value: "LNX 9,0,124,2"},
		{Name: "tcUrl", Value: "rtmp://" + host + "/" + ask.Stream.App},
		{Name: "fpad", Value: false},
		{Name: "capabilities", Value: 15.0},
		{Name: "audioCodecs", Value: 4071.0},
		{Name: "videoCodecs", Value: 252.0},
		{Name: "videoFunction", Value: 1.0},
		{Name: "fourCcList", Value: wire.StrictArray{"*"}},
	}}
	if ask.Hops != "" {
		connect.Set(proxy.HopProperty, ask.Hops)
	}
	name := ask.Stream.Name
	if ask.Query != "" {
		name += "?" + ask.Query
	}
	create := wire.Command{Name: "createStream", Transaction: 2}
	play := wire.Command{Name: "play", Transaction: 3, StreamID: 1, Args: []any{name}}
	player := &client{
		config: &s.config, addr: ask.Client, maxTransaction: play.Transaction, app: ask.Stream.App, tcURL: connect.Text("tcUrl"),
		connect: wire.Command{Name: "connect", Transaction: 1, Object: connect},
		prelude: []rawCommand{{create, create.Message(wire.CSIDCommand)}},
	}
	return player, start{rawCommand: rawCommand{play, play.Message(wire.CSIDStatus)}, forEdge: true}
}

// feed is a stream that this peer plays at upstream.
type feed struct {
	*upstream

	early *edge.Message // media that arrived before NetStream.Play.Start
}

// awaitStart waits until upstream accepts play or sends media.
func (f *feed) awaitStart(timeout time.Duration) error {
	f.setTimeout(timeout)
	for started := false; !started; {
		m, err := f.conn.ReadMessage()
		if isTimeout(err) {
			return errOriginTimeout
		} else if err != nil {
			return originEOF(err)
		}
		if media, ok := MediaOf(m); ok {
			f.early = &media
			break
		}
		if started, err = playStatus(m); errors.Is(err, io.EOF) {
			return errOriginEnded
		} else if err != nil {
			return err
		}
	}
	return f.conn.SetReadDeadline(time.Time{}) // the edge detects silence
}

// playStatus interprets an onStatus message. It returns io.EOF at the end of the stream.
func playStatus(m *wire.Message) (started bool, err error) {
	if wire.CommandName(m) != "onStatus" {
		return false, nil
	}
	command, err := wire.ParseCommand(m)
	if err != nil {
		return false, err
	}
	info := command.Info(0)
	code := info.Text("code")
	switch {
	case info.Text("level") == "error":
		return false, refusedError{"play", info}
	case code == "NetStream.Play.UnpublishNotify", code == "NetStream.Play.Stop":
		return false, io.EOF
	default:
		return strings.HasSuffix(code, ".Start"), nil
	}
}

func (f *feed) Next() (edge.Message, error) {
	if early := f.early; early != nil {
		f.early = nil
		return *early, nil
	}
	for {
		m, err := f.conn.ReadMessage()
		if errors.Is(err, io.EOF) {
			err = errLost
		}
		if err != nil {
			return edge.Message{}, err
		}
		if media, ok := MediaOf(m); ok {
			return media, nil
		}
		if _, err := playStatus(m); err != nil {
			return edge.Message{}, err
		}
	}
}

var errLost = errors.New("upstream closed the connection")

// MediaOf copies a media message for viewers. It strips @setDataFrame from metadata and drops
// |RtmpSampleAccess, which only Flash uses.
func MediaOf(m *wire.Message) (edge.Message, bool) {
	const access, verb = "\x02\x00\x11|RtmpSampleAccess", "\x02\x00\x0d@setDataFrame"
	body := m.Body
	switch m.Type {
	case wire.TypeAudio, wire.TypeVideo:
	case wire.TypeData:
		if body = bytes.TrimPrefix(body, []byte(verb)); bytes.HasPrefix(body, []byte(access)) {
			return edge.Message{}, false
		}
	default:
		return edge.Message{}, false
	}
	return edge.Message{Type: m.Type, Timestamp: m.Timestamp, Data: bytes.Clone(body)}, true
}
