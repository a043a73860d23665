package rtmp

import (
	"errors"
	"fmt"
	"strings"

	"srsx/proxy/rtmp/wire"
)

var errTooManyStarts = errors.New("too many starts of other streams")

// maxOtherStarts bounds a session's attempts to start other streams.
const maxOtherStarts = 16

// fromClient filters a message on its way to the origin.
func (x *exchange) fromClient(m *wire.Message) (pass bool, err error) {
	if wire.IsDisguised(m) {
		return false, wire.ErrDisguised
	}
	pass = true
	switch m.Type {
	case wire.TypeAudio, wire.TypeVideo, wire.TypeAggregate, wire.TypeData, wire.TypeDataAMF3:
		x.session.Count(int64(len(m.Body)), 0)
	case wire.TypeUserControl:
		translateEvent(m, x.streams.atOrigin)
	case wire.TypeCommand, wire.TypeCommandAMF3:
		pass, err = x.clientCommand(m)
	}
	m.StreamID = x.streams.atOrigin(m.StreamID)
	return pass, err
}

func (x *exchange) clientCommand(m *wire.Message) (pass bool, err error) {
	name := wire.CommandName(m)
	if !isStart(name) && !isAnnouncement(name) && name != "play2" && name != "createStream" && name != "deleteStream" {
		return true, nil
	}
	command, err := wire.ParseCommand(m)
	if err != nil {
		return false, err
	}
	switch name {
	case "createStream":
		return true, x.streams.create(command.Transaction)
	case "deleteStream":
		x.deleteStream(m, command)
		return true, nil
	default:
		admitted := x.client.isAdmitted(x.start, command)
		if admitted || isAnnouncement(name) {
			return admitted, nil
		}
		return false, x.refuseOther(command)
	}
}

// deleteStream translates the stream ID in the command.
func (x *exchange) deleteStream(m *wire.Message, command wire.Command) {
	id := uint32(command.Number(0))
	if origin := x.streams.atOrigin(id); origin != id {
		command.Args[0] = float64(origin)
		m.Body = command.Message(m.CSID).Body
	}
	x.streams.remove(id)
}

// refuseOther refuses a stream or direction that the client was not admitted to.
func (x *exchange) refuseOther(command wire.Command) error {
	if x.otherStarts++; x.otherStarts > maxOtherStarts {
		return errTooManyStarts
	}
	return x.reply(otherStreamStatus(command))
}

// fromOrigin filters a message on its way to the client.
func (x *exchange) fromOrigin(m *wire.Message) (pass bool, err error) {
	pass = true
	switch m.Type {
	case wire.TypeAudio, wire.TypeVideo, wire.TypeAggregate, wire.TypeData, wire.TypeDataAMF3:
		x.session.Count(0, int64(len(m.Body)))
		x.answered = true
	case wire.TypeUserControl:
		translateEvent(m, x.streams.atClient)
	case wire.TypeCommand, wire.TypeCommandAMF3:
		pass, err = x.originCommand(m)
	}
	m.StreamID = x.streams.atClient(m.StreamID)
	return pass, err
}

// originCommand passes commands that it cannot parse: the client may understand them.
func (x *exchange) originCommand(m *wire.Message) (pass bool, err error) {
	name := wire.CommandName(m)
	if !isReply(name) && name != "onStatus" {
		return true, nil
	}
	command, err := wire.ParseCommand(m)
	if err != nil {
		return true, nil //nolint:nilerr // see above
	}
	if name == "onStatus" {
		x.recordStatus(command.Info(0))
		x.answered = true
		return true, nil
	}
	if x.up.unanswered.remove(command.Transaction) {
		return false, nil // this peer has already answered
	}
	if id, ok := streamOf(command); !ok {
		x.streams.failed(command.Transaction)
	} else if client, ok := x.streams.created(command.Transaction, id); ok && client != id {
		command.Args[0] = float64(client)
		m.Body = command.Message(m.CSID).Body
	}
	x.answered = true
	return true, nil
}

func (x *exchange) recordStatus(info wire.Object) {
	code := info.Text("code")
	switch {
	case info.Text("level") == "error" && !x.answered:
		x.refusal = strings.TrimSpace(fmt.Sprintf("%s %s", code, info.Text("description")))
	case code == "NetStream.Play.UnpublishNotify" || code == "NetStream.Play.Stop" || code == "NetStream.Unpublish.Success":
		x.streamEnded = true
	case strings.HasSuffix(code, ".Start"):
		x.streamEnded = false
	}
}
