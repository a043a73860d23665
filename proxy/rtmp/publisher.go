package rtmp

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
	"srsx/proxy/panics"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
)

var errServerClosed = errors.New("the server closed the connection")

// Publisher is this peer in the role of an encoder. It is not safe for concurrent use.
type Publisher struct {
	// Multitrack says whether the server gets more than one track of each type. It starts as what the server
	// has announced, and may be set before the first write.
	Multitrack bool

	up         *originConn
	send       func(media []rtmpwire.Message) error
	lineup     tag.Lineup
	name       string
	hasPicture bool
	hasWritten atomic.Bool // in this keep-alive interval
	stop       func() bool // detaches it from its context
	afterClose func()      // may be nil

	ended  chan struct{} // closed when the server's side has ended
	reason error         // set before that
}

// startPublisher waits for the answer to publish. It closes the connection on failure.
func startPublisher(ctx context.Context, up *originConn, name string, timeout time.Duration) (*Publisher, error) {
	err := up.awaitPublish(timeout)
	if err == nil {
		err = up.conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		_ = up.Close()
		return nil, err
	}
	up.conn.SetLimit(rtmpwire.MaxCommand)
	p := &Publisher{Multitrack: up.multitrack, up: up, name: name, ended: make(chan struct{})}
	p.send = newMediaWriter(up.conn).write
	p.stop = context.AfterFunc(ctx, func() { _ = up.conn.Close() })
	go func() {
		p.reason = panics.Call(p.read)
		close(p.ended)
		_ = up.conn.Close() // interrupts a write
	}()
	go p.keepAlive()
	return p, nil
}

// read answers the server's pings until it ends the stream.
func (p *Publisher) read() error {
	for {
		m, err := p.up.conn.ReadMessage()
		if isGone(err) {
			return errServerClosed
		}
		if err != nil {
			return err
		}
		if info := statusInfo(m); info.Text("level") == "error" {
			return errors.New("the server ended the stream: " + info.Text("code") + " " + info.Text("description"))
		}
	}
}

// keepAlive sends Set Buffer Length (RTMP 1.0 section 7.1.7) while there is no media. A server counts
// it as a message and passes it to no player. A peer would answer a ping itself.
func (p *Publisher) keepAlive() {
	const setBufferLength, milliseconds = 3, 1000
	event := rtmpwire.Event(setBufferLength, p.up.streamID)
	event.Body = binary.BigEndian.AppendUint32(event.Body, milliseconds)
	for tick := time.Tick(keepAliveInterval); ; {
		select {
		case <-p.ended:
			return
		case <-tick:
			if !p.hasWritten.Swap(false) {
				_ = p.up.conn.Send(event) // the next write fails too
			}
		}
	}
}

// Write sends media. It blocks while the server takes it, and fails after 10 s without progress.
func (p *Publisher) Write(messages []splice.Message) error {
	const setDataFrame = "\x02\x00\x0d@setDataFrame"

	batch := make([]rtmpwire.Message, 0, len(messages))
	for _, media := range p.selectTracks(messages) {
		if !p.hasPicture && splice.IsAVCPicture(media) {
			p.hasPicture = true
			media.Data = splice.Unambiguous(media)
		}
		if role, _ := splice.Classify(media); role == splice.Header && media.Type == splice.Data {
			media.Data = append([]byte(setDataFrame), media.Data...)
		}
		batch = append(batch, messageOf(media, p.up.streamID))
	}

	p.hasWritten.Store(true)
	err := p.send(batch)
	select {
	case <-p.ended:
		return p.reason
	default:
		return err
	}
}

// selectTracks returns the messages as the server takes them. Each must have one track.
func (p *Publisher) selectTracks(messages []splice.Message) []splice.Message {
	for _, m := range messages {
		part := tag.First(m.Type, m.Data)
		p.lineup, _ = p.lineup.With(&part)
	}

	var server tag.Receiver
	if p.Multitrack {
		server = tag.Receiver{Multitrack: true, Named: tag.AllCodecs}
	}

	selected := make([]splice.Message, 0, len(messages))
	for _, m := range messages {
		if body, ok := p.lineup.Select(server, m.Type, m.Data); ok {
			m.Data = body
			selected = append(selected, m)
		}
	}
	return selected
}

// Unpublish announces the end of the stream.
func (p *Publisher) Unpublish() error {
	p.up.conn.QueueCommand(rtmpwire.Command{Name: "FCUnpublish", Transaction: 6, Args: []any{p.name}})
	p.up.conn.QueueCommand(rtmpwire.Command{Name: "deleteStream", Transaction: 7, Args: []any{float64(p.up.streamID)}})
	return p.up.conn.Flush()
}

// Close lets the server read all that was written, and closes the connection.
func (p *Publisher) Close() error {
	if listen.CloseWrite(p.up.conn.Conn) == nil {
		p.up.conn.StopReading(time.Now().Add(halfCloseTimeout))
		<-p.ended
	}
	p.stop()
	_ = p.up.Close() // read may have closed it
	if p.afterClose != nil {
		p.afterClose()
	}
	return nil
}
