package rtmp

import (
	"srsx/proxy/edge"
	"srsx/proxy/rtmp/wire"
)

// player answers the commands of an edge's viewer as SRS does (RTMP 1.0 section 7.2.2).
type player struct {
	client   *client
	start    start
	follower wire.Follower
	held     []byte // an incomplete command
	replies  []byte // to the current read

	playback edge.Playback
	closed   bool // by closeStream, which some players use to pause
}

// newPlayer takes over reading from the client.
func newPlayer(c *client, s start) *player {
	p := &player{client: c, start: s}
	p.follower, p.held = c.conn.Follow(func(m *wire.Message) (pass bool, err error) { return true, p.handle(m) })
	p.follower.ShowEvents()
	c.dropSetupState(&p.start)
	return p
}

// read implements [edge.Output.OnRead].
func (p *player) read(b []byte) (replies []byte, err error) {
	b = append(p.held, b...)
	done, err := p.follower.Follow(b)
	p.held = append([]byte(nil), b[done:]...)
	if err == nil && len(p.held) > wire.MaxCommand {
		err = wire.ErrCommandSize
	}
	replies = p.replies
	p.replies = nil
	return replies, err
}

func (p *player) reply(messages ...*wire.Message) {
	for _, m := range messages {
		p.replies = m.AppendChunks(p.replies, wire.LargeChunkSize)
	}
}

func (p *player) handle(m *wire.Message) error {
	if m.Type == wire.TypeUserControl {
		if pong := wire.Pong(m); pong != nil {
			p.reply(pong)
		}
		return nil
	}
	command, _ := wire.ParseCommand(m) // a malformed command has no name and gets no reply
	switch command.Name {
	case "pause":
		p.pause(command)
	case "closeStream":
		p.closed = true
		p.playback.Paused = true
	case "deleteStream":
		if !p.closed {
			return errClientLeft
		}
	case "createStream":
		p.reply(command.Result(float64(p.start.command.StreamID)).Message(wire.CSIDCommand))
	case "play", "play2", "publish":
		p.play(command)
	default: // seek, receiveAudio, receiveVideo and others have no effect
		if command.Transaction > 0 && !isReply(command.Name) {
			p.reply(command.Result(nil).Message(wire.CSIDCommand))
		}
	}
	return nil
}

func (p *player) pause(command wire.Command) {
	if p.closed {
		return
	}
	play := p.start.command
	p.playback.Paused = command.Bool(0)
	if p.playback.Paused {
		p.reply(play.Status("status", "NetStream.Pause.Notify", "paused"), wire.Event(wire.EventStreamEOF, play.StreamID))
	} else {
		p.reply(play.Status("status", "NetStream.Unpause.Notify", "unpaused"), wire.Event(wire.EventStreamBegin, play.StreamID))
	}
}

func (p *player) play(command wire.Command) {
	target, _ := p.client.identify(command) // isAdmitted reports the error
	if !p.client.isAdmitted(p.start, command) || target.Upstream != p.start.target.Upstream {
		p.reply(otherStreamStatus(command))
	} else if p.closed {
		p.closed = false
		p.playback = edge.Playback{Restart: true}
		p.reply(PlayResponse(p.start.command)...)
	}
}
