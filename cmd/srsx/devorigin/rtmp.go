package devorigin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"srsx/proxy/edge"
	"srsx/proxy/media/tag"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
)

func (o *Origin) serveRTMP(ctx context.Context, ln net.Listener) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	for {
		conn, err := ln.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("dev origin: %w", err)
		}
		clients.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if err := o.serveClient(ctx, conn); err != nil && !errors.Is(err, io.EOF) {
				o.log.DebugContext(ctx, "dev origin: client ended", "client", conn.RemoteAddr().String(), "err", err)
			}
		})
	}
}

// session is one client's connection.
type session struct {
	*rtmpwire.Conn

	origin    *Origin
	app       string
	streams   float64 // message streams created
	publisher *edge.Publisher
}

var errTooManyMessages = errors.New("too many messages without a stream")

// maxIdleMessages is how many messages a client may send in a row without publishing.
const maxIdleMessages = 64

func (o *Origin) serveClient(ctx context.Context, conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(o.timeouts.step)); err != nil {
		return err
	}
	if err := rtmpwire.Accept(conn); err != nil {
		return err
	}
	c := &session{Conn: rtmpwire.NewConn(conn, o.timeouts.write), origin: o}
	defer c.unpublish()
	for idle := 0; idle < maxIdleMessages; {
		wait := o.timeouts.step
		limit := rtmpwire.MaxCommand
		if c.publisher != nil {
			wait = o.timeouts.idle
			limit = rtmpwire.MaxMessage
			idle = 0
		}
		c.SetLimit(limit)
		if err := c.SetReadDeadline(time.Now().Add(wait)); err != nil {
			return err
		}
		m, err := c.ReadMessage()
		if err != nil {
			return err
		}
		idle++
		if err := c.handle(ctx, m); err != nil {
			return err
		}
	}
	return errTooManyMessages
}

func (c *session) handle(ctx context.Context, m *rtmpwire.Message) error {
	if media, ok := rtmp.MediaOf(m); ok && c.publisher != nil {
		c.publisher.Write(media)
	}
	command, err := rtmpwire.ParseCommand(m)
	if errors.Is(err, rtmpwire.ErrNotCommand) {
		return nil
	} else if err != nil {
		return err
	}
	switch command.Name {
	case "connect":
		object, _ := command.Object.(rtmpwire.Object)
		app, _, _ := strings.Cut(object.Text("app"), "?")
		c.app = strings.TrimSuffix(app, "/_definst_")
		c.AnnounceServer()
		c.UseLargeChunks()
		c.QueueCommand(command.Result(rtmpwire.StatusInfo("status", "NetConnection.Connect.Success", "welcome")))
	case "createStream":
		c.streams++
		c.QueueCommand(command.Result(c.streams))
	case "publish":
		return c.publish(command)
	case "play":
		return c.play(ctx, command)
	case "FCUnpublish", "deleteStream", "closeStream":
		if c.publisher != nil {
			c.unpublish()
			c.Queue(command.Status("status", "NetStream.Unpublish.Success", "unpublished"))
		}
	default:
		if command.Transaction != 0 {
			c.QueueCommand(command.Result(rtmpwire.Undefined{}))
		}
	}
	return c.Flush()
}

func (c *session) streamName(command rtmpwire.Command) string {
	name, _, _ := strings.Cut(command.Text(0), "?")
	return c.app + "/" + name
}

func (c *session) publish(command rtmpwire.Command) error {
	if c.publisher != nil {
		return c.Send(command.Status("error", "NetStream.Publish.BadName", "this connection publishes already"))
	}
	p, err := c.origin.hub.Publish(c.streamName(command))
	if err != nil {
		return c.Send(command.Status("error", "NetStream.Publish.BadName", err.Error()))
	}
	c.publisher = p
	return c.Send(command.Status("status", "NetStream.Publish.Start", "publishing"))
}

func (c *session) unpublish() {
	if c.publisher != nil {
		c.publisher.Close()
		c.publisher = nil
	}
}

// play sends a stream until it ends, then ends the connection.
func (c *session) play(ctx context.Context, command rtmpwire.Command) error {
	v := c.origin.hub.Play(c.streamName(command))
	if err := c.Send(rtmp.PlayResponse(command)...); err != nil {
		v.Close()
		return err
	}
	end := command.Status("status", "NetStream.Play.UnpublishNotify", "the stream has ended")
	ended := make(chan error, 1)
	v.Serve(ctx, edge.Output{
		Conn: c.Conn.Conn, Format: rtmp.Chunks{Stream: command.StreamID}, WriteTimeout: c.origin.timeouts.write,
		Receiver: tag.Receiver{Multitrack: true, Named: tag.AllCodecs},
		Trailer:  func(error) []byte { return end.AppendChunks(nil, rtmpwire.LargeChunkSize) },
	}, func(err error) { ended <- err })
	return cmp.Or(<-ended, io.EOF) // the player has left
}
