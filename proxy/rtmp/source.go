package rtmp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp/wire"
)

// Source fetches streams for an edge: at upstream it is a player.
type Source struct{ server *Server }

var _ edge.Source = (*Source)(nil)

// NewSource returns a source. Of the configuration it needs what concerns origins.
func NewSource(config Config) *Source { return &Source{server: NewServer(config)} }

// Open implements edge.Source.
func (s *Source) Open(ctx context.Context, session proxy.Session, ask edge.Ask) (edge.Feed, error) {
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
	f := &feed{conn: up.conn, stop: up.stop}
	if err := f.awaitStart(s.server.config.StepTimeout); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// player returns who asks for a stream upstream, and how.
func (s *Source) player(origin lb.Origin, ask edge.Ask) (*client, start) {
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
		server: s.server, addr: ask.Client, highest: play.Transaction, app: ask.Stream.App, tcURL: connect.Text("tcUrl"),
		connect: wire.Command{Name: "connect", Transaction: 1, Object: connect},
		prelude: []said{{create, create.Message(wire.CSIDCommand)}},
	}
	return player, start{said: said{play, play.Message(wire.CSIDStatus)}, relayed: true}
}

// feed is a stream as upstream sends it to a player.
type feed struct {
	conn  *wire.Conn
	stop  func() bool
	first *edge.Message // came before upstream said that it plays
}

// awaitStart waits until upstream has granted play.
func (f *feed) awaitStart(patience time.Duration) error {
	if err := f.conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	for f.first == nil {
		m, err := f.conn.ReadMessage()
		if err != nil {
			if isTimeout(err) {
				return errUnanswered
			}
			return unexpected(err)
		}
		started, err := f.hear(m)
		if errors.Is(err, io.EOF) {
			return errOriginEnded
		}
		if err != nil {
			return err
		}
		if started {
			break
		}
		if media, ok := mediaOf(m); ok {
			f.first = &media
		}
	}
	f.conn.SetLimit(wire.MaxMessage)
	return f.conn.SetReadDeadline(time.Time{}) // a stream may be silent for as long as it likes
}

// hear looks for what upstream says of the stream: io.EOF when it is over.
func (f *feed) hear(m *wire.Message) (started bool, err error) {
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

// Next implements edge.Feed.
func (f *feed) Next() (edge.Message, error) {
	if first := f.first; first != nil {
		f.first = nil
		return *first, nil
	}
	for {
		m, err := f.conn.ReadMessage()
		if errors.Is(err, io.EOF) {
			err = errLost
		}
		if err != nil {
			return edge.Message{}, err
		}
		if media, ok := mediaOf(m); ok {
			return media, nil
		}
		if _, err := f.hear(m); err != nil {
			return edge.Message{}, err
		}
	}
}

// errLost means that upstream has closed the connection and not said why.
var errLost = errors.New("upstream closed the connection")

// Close implements edge.Feed.
func (f *feed) Close() error {
	f.stop()
	if err := f.conn.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// mediaOf returns what viewers get of a message: not what is for Flash players alone,
// and metadata without the verb by which a publisher sets it.
func mediaOf(m *wire.Message) (edge.Message, bool) {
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
