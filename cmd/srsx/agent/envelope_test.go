package agent

import (
	"encoding/json"
	"testing"
)

func TestQuestionReachesOnlyTheServerOfItsTopic(t *testing.T) {
	handlers := peerHandlers{
		{topicAdmin, func([]byte) []byte { return nil }},
		{topicHLS, func([]byte) []byte { return []byte("hls") }},
		{topicWebRTC, func([]byte) []byte { return []byte("webrtc") }},
	}
	question := []byte(`{"find":"x"}`)
	for to, want := range map[topic]string{topicWebRTC: "webrtc", topicHLS: "hls", topicAdmin: "", "newer": ""} {
		if got := string(handlers.answer(to.seal(question))); got != want {
			t.Errorf("a question for %s was answered by %q; want %q", to, got, want)
		}
	}
	if got := string(handlers.answer(question)); got != "hls" {
		t.Errorf("the question of an older release was answered by %q; want the first server with an answer", got)
	}
}

func TestOlderReleasesReadASealedQuestion(t *testing.T) {
	sealed := topicWebRTC.seal([]byte(`{"find":"x"}`))
	var read struct{ Find string }
	if json.Unmarshal(sealed, &read) != nil || read.Find != "x" {
		t.Errorf("%s does not have the key of the question", sealed)
	}
}
