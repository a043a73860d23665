package agent

import (
	"bytes"
	"encoding/json"
	"slices"
)

// topic names the server that a question between peers is for. Its values are part of the cluster protocol.
type topic string

const (
	topicAdmin   topic = "admin"
	topicAccess  topic = "access"
	topicConfig  topic = "config"
	topicStatic  topic = "static"
	topicHLS     topic = "hls"
	topicWebRTC  topic = "webrtc"
	topicChannel topic = "channel"
)

// envelope is the part that all questions between peers share. Each question is a JSON object, and the
// topic is one more key of it, so older releases read the question as before.
type envelope struct {
	Topic topic `json:"topic"` // empty from an older release
}

// seal adds the topic to a question. It returns anything but a JSON object with keys unchanged.
func (t topic) seal(question []byte) []byte {
	rest, hasKeys := bytes.CutPrefix(question, []byte(`{"`))
	if !hasKeys {
		return question
	}
	return slices.Concat([]byte(`{"topic":"`+t+`","`), rest)
}

// peerHandler answers the questions of one topic. answer returns nil for a question that is not its own.
type peerHandler struct {
	topic  topic
	answer func(question []byte) []byte
}

type peerHandlers []peerHandler

// answer passes a question to the handler of its topic. Without a topic, each handler tries in turn.
func (handlers peerHandlers) answer(question []byte) []byte {
	var e envelope
	if json.Unmarshal(question, &e) != nil {
		return nil
	}
	for _, h := range handlers {
		if e.Topic != "" && e.Topic != h.topic {
			continue
		}
		response := h.answer(question)
		if response != nil {
			return response
		}
	}
	return nil
}

func (a *agent) setPeerHandlers() {
	handlers := peerHandlers{{topicAdmin, a.admin.Peers().Answer}, {topicAccess, a.guard.Answer}, {topicConfig, a.configs.Answer}}
	handlers = append(handlers, peerHandler{topicStatic, a.answerClaims}, peerHandler{topicChannel, a.channels.Answer})
	if a.http != nil {
		handlers = append(handlers, peerHandler{topicHLS, a.http.HLS.Playlists().Answer})
	}
	if a.webrtc != nil {
		handlers = append(handlers, peerHandler{topicWebRTC, a.webrtc.Answer})
	}
	a.peerHandlers.Store(&handlers)
}

// answerPeer answers another peer's question. It returns nil until the servers have started.
func (a *agent) answerPeer(question []byte) []byte {
	handlers := a.peerHandlers.Load()
	if handlers == nil {
		return nil
	}
	return handlers.answer(question)
}
