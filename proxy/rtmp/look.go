package rtmp

import (
	"errors"
	"fmt"
	"strings"

	"srsx/proxy/rtmp/wire"
)

var errRestless = errors.New("too many starts of other streams")

// maxOthers bounds the starts of other streams that one session refuses.
const maxOthers = 16

// fromClient looks at a message on its way to the origin.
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
		pass, err = x.commandOfClient(m)
	}
	m.StreamID = x.streams.atOrigin(m.StreamID)
	return pass, err
}

func (x *exchange) commandOfClient(m *wire.Message) (pass bool, err error) {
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

// deleteStream puts the origin's id of the stream into the command.
func (x *exchange) deleteStream(m *wire.Message, command wire.Command) {
	id := uint32(command.Number(0))
	if origin := x.streams.atOrigin(id); origin != id {
		command.Args[0] = float64(origin)
		m.Body = command.Message(m.CSID).Body
	}
	x.streams.remove(id)
}

// refuseOther refuses the start of anything but the session's stream: nobody
// has placed it or admitted the client to it.
func (x *exchange) refuseOther(command wire.Command) error {
	if x.others++; x.others > maxOthers {
		return errRestless
	}
	other := start{said: said{command: command}, publish: command.Name == "publish"}
	const reason = "a connection publishes or plays one stream: use another for this one"
	return x.reply(refusalStatus(other, reason))
}

// fromOrigin looks at a message on its way to the client.
func (x *exchange) fromOrigin(m *wire.Message) (pass bool, err error) {
	pass = true
	switch m.Type {
	case wire.TypeAudio, wire.TypeVideo, wire.TypeAggregate, wire.TypeData, wire.TypeDataAMF3:
		x.session.Count(0, int64(len(m.Body)))
		x.heard = true
	case wire.TypeUserControl:
		translateEvent(m, x.streams.atClient)
	case wire.TypeCommand, wire.TypeCommandAMF3:
		pass, err = x.commandOfOrigin(m)
	}
	m.StreamID = x.streams.atClient(m.StreamID)
	return pass, err
}

// commandOfOrigin looks at answers and statuses. One that cannot be read passes
// too: the client may understand more.
func (x *exchange) commandOfOrigin(m *wire.Message) (pass bool, err error) {
	name := wire.CommandName(m)
	if !isAnswer(name) && name != "onStatus" {
		return true, nil
	}
	command, err := wire.ParseCommand(m)
	if err != nil {
		return true, nil //nolint:nilerr // see above
	}
	if name == "onStatus" {
		x.status(command.Info(0))
		x.heard = true
		return true, nil
	}
	if x.up.unanswered.remove(command.Transaction) {
		return false, nil // the client has its answer from this peer
	}
	if id, ok := streamOf(command); !ok {
		x.streams.failed(command.Transaction)
	} else if client, ok := x.streams.created(command.Transaction, id); ok && client != id {
		command.Args[0] = float64(client)
		m.Body = command.Message(m.CSID).Body
	}
	x.heard = true
	return true, nil
}

// status notes what the origin says of the stream.
func (x *exchange) status(info wire.Object) {
	code := info.Text("code")
	switch {
	case info.Text("level") == "error" && !x.heard:
		x.refusal = strings.TrimSpace(fmt.Sprintf("%s %s", code, info.Text("description")))
	case code == "NetStream.Play.UnpublishNotify" || code == "NetStream.Play.Stop" || code == "NetStream.Unpublish.Success":
		x.over = true
	case strings.HasSuffix(code, ".Start"):
		x.over = false
	}
}
