package rtmp

import (
	"bytes"

	"srsx/proxy/transport/rtmpwire"
)

// translator adapts stream and transaction IDs between a client and one origin.
type translator struct {
	streams    streamTable
	unanswered transactions // answered by this peer, so the origin's replies are dropped
}

func newTranslator(c *client, up *originConn, s start) translator {
	client := s.command.StreamID
	origin := up.streamID
	if client == 0 || origin == 0 {
		client = 0
		origin = 0
	}
	return translator{newStreamTable(client, origin, c.streams), up.unanswered}
}

// toOrigin translates a client's message other than media. It leaves the bytes of the body alone, since other
// origins get them too.
func (t *translator) toOrigin(m *rtmpwire.Message) (err error) {
	m.StreamID = t.streams.atOrigin(m.StreamID)
	if m.Type == rtmpwire.TypeUserControl {
		m.Body = bytes.Clone(m.Body)
		translateEvent(m, t.streams.atOrigin)
	}
	switch command, _ := rtmpwire.ParseCommand(m); command.Name { // anything else has no name
	case "createStream":
		return t.streams.create(command.Transaction)
	case "deleteStream":
		id := uint32(command.Number(0))
		if origin := t.streams.atOrigin(id); origin != id {
			command.Args[0] = float64(origin)
			m.Body = command.Message(m.CSID).Body
		}
		t.streams.remove(id)
	}
	return nil
}

// toClient translates an origin's message, and reports whether the client should get it.
func (t *translator) toClient(m *rtmpwire.Message) (pass bool) {
	m.StreamID = t.streams.atClient(m.StreamID)
	if m.Type == rtmpwire.TypeUserControl {
		translateEvent(m, t.streams.atClient)
	}
	if m.IsMedia() || !isReply(rtmpwire.CommandName(m)) {
		return true
	}
	command, err := rtmpwire.ParseCommand(m)
	if err != nil {
		return true // the client may understand it
	}
	if t.unanswered.remove(command.Transaction) {
		return false
	}
	if id, ok := streamOf(command); !ok {
		t.streams.failed(command.Transaction)
	} else if client, ok := t.streams.created(command.Transaction, id); ok && client != id {
		command.Args[0] = float64(client)
		m.Body = command.Message(m.CSID).Body
	}
	return true
}
