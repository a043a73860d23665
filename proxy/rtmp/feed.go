package rtmp

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/transport/rtmpwire"
)

// feed is a stream that this peer plays at upstream.
type feed struct {
	*originConn

	timeout  time.Duration // for the answer to play
	redirect func(status error) (*originConn, error)
	attach   func(*rtmpwire.Conn) *inbox
	inbox    atomic.Pointer[inbox] // nil before the start; a redirect replaces it
	probe    *probe                // nil before the start
	queue    []edge.Message        // media that was read, from next on
	next     int
}

// start waits until an origin accepts play.
func (f *feed) start() error {
	if err := f.awaitStart(); err != nil {
		return f.follow(err)
	}

	in := f.attach(f.conn)
	f.inbox.Store(in)
	f.probe = startProbe(in)
	return nil
}

// follow starts again at another origin if err is a redirect. Otherwise it returns err.
func (f *feed) follow(err error) error {
	if !isRedirect(err) {
		return err
	}
	_ = f.Close()
	up, err := f.redirect(err)
	if err != nil {
		return err
	}
	f.originConn = up
	return f.start()
}

// Close never fails.
func (f *feed) Close() error {
	if in := f.inbox.Load(); in != nil {
		f.probe.stop()
		in.close()
	}

	_ = f.originConn.Close() // an inbox has closed all but its wrappers
	return nil
}

// awaitStart waits until upstream accepts play or sends media.
func (f *feed) awaitStart() error {
	defer panics.Unwind(f.abort)
	f.setTimeout(f.timeout)
	for started := false; !started; {
		m, err := f.conn.ReadMessage()
		if isTimeout(err) {
			return errOriginTimeout
		} else if err != nil {
			return originEOF(err)
		}
		f.enqueue(clone(m))
		if len(f.queue) > 0 {
			break
		}
		started, err = playStatus(m)
		if errors.Is(err, io.EOF) {
			return errOriginEnded
		} else if err != nil {
			return err
		}
	}
	return f.conn.SetReadDeadline(time.Time{}) // the edge detects silence
}

// playStatus interprets an onStatus message. It returns io.EOF at the end of the stream.
func playStatus(m *rtmpwire.Message) (started bool, err error) {
	if rtmpwire.CommandName(m) != "onStatus" {
		return false, nil
	}
	command, err := rtmpwire.ParseCommand(m)
	if err != nil {
		return false, err
	}
	info := command.Info(0)
	code := info.Text("code")
	switch {
	case info.Text("level") == "error":
		return false, refusedError{"play", info}
	case isEndOfPlay(code):
		return false, io.EOF
	default:
		return strings.HasSuffix(code, ".Start"), nil
	}
}

func (f *feed) Next() (edge.Message, error) {
	for len(f.queue) == 0 {
		m, err := f.inbox.Load().read()
		if errors.Is(err, io.EOF) {
			err = errLost
		}
		if err != nil {
			return edge.Message{}, err
		}
		f.enqueue(&m)
		if len(f.queue) > 0 {
			f.probe.heard.Store(true)
			break
		}
		if isReply(rtmpwire.CommandName(&m)) && f.probe.pending.Swap(false) {
			return edge.Message{}, nil
		}
		_, err = playStatus(&m)
		if errors.Is(err, proxy.ErrUnreachable) {
			err = proxy.ErrClosedUpstream
		}
		err = f.follow(err)
		if err != nil {
			return edge.Message{}, err
		}
	}
	return f.dequeue(), nil
}

// enqueue keeps the media of a message, without a copy. An aggregate has several messages in it.
func (f *feed) enqueue(m *rtmpwire.Message) {
	for part := range m.Parts {
		if media, ok := viewOf(&part); ok {
			f.queue = append(f.queue, media)
		}
	}
}

func (f *feed) dequeue() edge.Message {
	media := f.queue[f.next]
	f.next++
	if f.next < len(f.queue) {
		return media
	}
	f.next = 0
	f.queue = emptied(f.queue)
	return media
}

var errLost = errors.New("upstream closed the connection")

const sampleAccess = "\x02\x00\x11|RtmpSampleAccess"

// MediaOf copies a media message for viewers. It strips @setDataFrame from metadata and drops
// |RtmpSampleAccess, which only Flash uses.
func MediaOf(m *rtmpwire.Message) (edge.Message, bool) {
	media, ok := viewOf(m)
	media.Data = bytes.Clone(media.Data)
	return media, ok
}

// viewOf is [MediaOf] without the copy.
func viewOf(m *rtmpwire.Message) (edge.Message, bool) {
	const verb = "\x02\x00\x0d@setDataFrame"
	kind := m.Type
	body := m.Body
	switch m.Type {
	case rtmpwire.TypeAudio, rtmpwire.TypeVideo:
	case rtmpwire.TypeData, rtmpwire.TypeDataAMF3:
		if kind == rtmpwire.TypeDataAMF3 { // AMF0 after an optional zero byte
			kind = rtmpwire.TypeData
			body = bytes.TrimPrefix(body, []byte{0})
		}
		body = bytes.TrimPrefix(body, []byte(verb))
		if bytes.HasPrefix(body, []byte(sampleAccess)) {
			return edge.Message{}, false
		}
	default:
		return edge.Message{}, false
	}
	return edge.Message{Type: kind, Timestamp: m.Timestamp, Data: body}, true
}
