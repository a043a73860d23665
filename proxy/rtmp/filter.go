package rtmp

import (
	"errors"
	"fmt"
	"strings"

	"srsx/proxy/transport/rtmpwire"
)

var errTooManyStarts = errors.New("too many starts of other streams")

// maxOtherStarts bounds a session's attempts to start other streams.
const maxOtherStarts = 16

// admit checks a client's message and notes what it asks for.
func (x *exchange) admit(m *rtmpwire.Message) (pass bool, err error) {
	if rtmpwire.IsDisguised(m) {
		return false, rtmpwire.ErrDisguised
	}
	if m.IsMedia() {
		return x.start.publish, nil
	}
	name := rtmpwire.CommandName(m)
	namesStream := isStart(name) || isAnnouncement(name) || name == "play2"
	command, err := rtmpwire.ParseCommand(m)
	mustParse := namesStream || name == "createStream" || name == "deleteStream"
	if err != nil && mustParse {
		return false, err
	}

	next := rawCommand{command, m}
	if err == nil {
		next = x.client.withoutKey(next)
	}

	isAdmitted := true
	if namesStream {
		next, isAdmitted = x.client.admitAgain(x.start, next)
	}

	switch {
	case isAdmitted:
		*m = *next.message
		x.recordCommand(next)
		return true, nil
	case isAnnouncement(name):
		return false, nil
	case x.otherStarts == maxOtherStarts:
		return false, errTooManyStarts
	default:
		x.otherStarts++
		x.toClient.out.Queue(otherStreamStatus(next.command))
		return false, nil
	}
}

// recordCommand keeps what another origin would have to know.
func (x *exchange) recordCommand(s rawCommand) {
	switch own := &x.start.command.StreamID; s.command.Name {
	case "publish", "play":
		x.stopped = false
		x.paused = false
		x.headers = headerCache{}
		*own = s.command.StreamID
		x.script.restart = clone(s.message)
	case "pause":
		x.paused = s.command.Bool(0)
	case "FCUnpublish", "closeStream":
		x.stopped = true
	case "deleteStream":
		x.stopped = x.stopped || *own == 0 || uint32(s.command.Number(0)) == *own
	}
}

// statusInfo returns the info object of an onStatus command, which is empty for anything else.
func statusInfo(m *rtmpwire.Message) rtmpwire.Object {
	if m.IsMedia() || rtmpwire.CommandName(m) != "onStatus" {
		return rtmpwire.Object{}
	}
	command, _ := rtmpwire.ParseCommand(m)
	return command.Info(0)
}

// recordStatus notes a status that the client gets.
func (x *exchange) recordStatus(info rtmpwire.Object) {
	code := info.Text("code")
	switch {
	case info.Text("level") == "error" && !x.answered:
		x.refusal = strings.TrimSpace(fmt.Sprintf("%s %s", code, info.Text("description")))
	case isEndOfPlay(code) || code == "NetStream.Unpublish.Success":
		x.streamEnded = true
	case strings.HasSuffix(code, ".Start"), code == "NetStream.Play.PublishNotify":
		x.streamEnded = false
	}
}

func isEndOfPlay(code string) bool {
	return code == "NetStream.Play.UnpublishNotify" || code == "NetStream.Play.Stop"
}

// announcesEnd reports whether an origin tells a player, unasked, that the publisher has left.
func (x *exchange) announcesEnd(m *rtmpwire.Message) bool {
	return !x.start.publish && !x.stopped && !x.paused &&
		(m.IsEvent(rtmpwire.EventStreamEOF) || isEndOfPlay(statusInfo(m).Text("code")))
}
