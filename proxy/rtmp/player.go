package rtmp

import (
	"bytes"

	"srsx/proxy/edge"
	"srsx/proxy/transport/rtmpwire"
)

// player answers the commands of an edge's viewer as SRS does (RTMP 1.0 section 7.2.2).
type player struct {
	client *client
	start  start
	in     rtmpwire.Decoder
	out    rtmpwire.Encoder // replies to the current read

	playback edge.Playback
	closed   bool // by closeStream, which some players use to pause
}

// newPlayer takes over reading from the client. It must read the bytes ahead first.
func newPlayer(c *client, s start) (p *player, ahead []byte) {
	p = &player{client: c, start: s, out: rtmpwire.NewEncoder(rtmpwire.LargeChunkSize)}
	p.in, ahead = c.conn.Detach(rtmpwire.MaxCommand)
	c.dropSetupState(&p.start)
	return p, ahead
}

// read implements [edge.Output.OnRead].
func (p *player) read(b []byte) (replies []byte, err error) {
	err = p.in.Decode(b, &p.out, p.handle)
	p.out.Flush(func(queued []byte) { replies = bytes.Clone(queued) })
	return replies, err
}

func (p *player) reply(messages ...*rtmpwire.Message) {
	for _, m := range messages {
		p.out.Queue(m)
	}
}

func (p *player) handle(m *rtmpwire.Message) error {
	command, _ := rtmpwire.ParseCommand(m) // anything else has no name and gets no reply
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
		p.reply(command.Result(float64(p.start.command.StreamID)).Message(rtmpwire.CSIDCommand))
	case "play", "play2", "publish":
		p.play(command)
	default: // seek, receiveAudio, receiveVideo and others have no effect
		if command.Transaction > 0 && !isReply(command.Name) {
			p.reply(command.Result(nil).Message(rtmpwire.CSIDCommand))
		}
	}
	return nil
}

func (p *player) pause(command rtmpwire.Command) {
	if p.closed {
		return
	}
	play := p.start.command
	p.playback.Paused = command.Bool(0)
	if p.playback.Paused {
		p.reply(play.Status("status", "NetStream.Pause.Notify", "paused"), rtmpwire.Event(rtmpwire.EventStreamEOF, play.StreamID))
	} else {
		p.reply(play.Status("status", "NetStream.Unpause.Notify", "unpaused"), rtmpwire.Event(rtmpwire.EventStreamBegin, play.StreamID))
	}
}

func (p *player) play(command rtmpwire.Command) {
	command = p.client.withoutKey(rawCommand{command, &rtmpwire.Message{}}).command
	if !p.client.isAdmitted(p.start, command) {
		p.reply(otherStreamStatus(command))
	} else if p.closed {
		p.closed = false
		p.playback = edge.Playback{Restart: true}
		p.reply(PlayResponse(p.start.command)...)
	}
}
