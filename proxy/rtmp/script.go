package rtmp

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"

	"srsx/proxy/gate/identify"
	"srsx/proxy/transport/rtmpwire"
)

// script holds a client's commands up to publish or play, to repeat them at another origin. They
// are encoded, which takes a fraction of the memory.
type script struct {
	chunks  []byte
	restart *rtmpwire.Message // a later publish or play, which replaces the last command
}

// scriptChunkSize is what a [rtmpwire.Reader] starts with.
const scriptChunkSize = 128

func newScript(c *client, s start) script {
	b := c.connect.Message(rtmpwire.CSIDCommand).AppendChunks(make([]byte, 0, 1024), scriptChunkSize)
	for _, before := range c.prelude {
		b = before.message.AppendChunks(b, scriptChunkSize)
	}
	return script{chunks: bytes.Clone(s.message.AppendChunks(b, scriptChunkSize))}
}

// restore undoes [client.dropSetupState] on copies. The client has no connection.
func (r script) restore(c client, s start) (*client, start, error) {
	var commands []rawCommand
	for reader := rtmpwire.NewReader(bufio.NewReader(bytes.NewReader(r.chunks))); ; {
		m, err := reader.Read()
		if err != nil {
			return nil, s, fmt.Errorf("read saved commands: %w", err)
		}
		last := isStart(rtmpwire.CommandName(m))
		if last {
			m = cmp.Or(r.restart, m)
		}
		m = clone(m)
		command, err := rtmpwire.ParseCommand(m)
		if err != nil {
			return nil, s, fmt.Errorf("read saved commands: %w", err)
		}
		if last {
			c.connect = commands[0].command
			c.prelude = commands[1:]
			s.rawCommand = rawCommand{command, m}
			return &c, s, nil
		}
		commands = append(commands, rawCommand{command, m})
	}
}

// dropSetupState frees the memory that only the command phase needs.
func (c *client) dropSetupState(s *start) {
	c.conn = nil
	c.prelude = nil
	c.connect = rtmpwire.Command{}
	c.redirects = 0
	s.rawCommand = rawCommand{command: rtmpwire.Command{StreamID: s.command.StreamID, AMF3: s.command.AMF3}}
	s.target = identify.Target{Stream: s.target.Stream, Upstream: s.target.Upstream, Spelling: s.target.Spelling}
}
