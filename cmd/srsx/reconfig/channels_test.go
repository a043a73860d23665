package reconfig

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/admin"
)

// besidePeer is a cluster whose other member always gives one answer.
type besidePeer struct {
	besideOlderPeer

	answer string
}

func (p *besidePeer) Ask(context.Context, []byte) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { yield("old", []byte(p.answer)) }
}

func TestChannelsAreSharedOnlyIfAllMembersRunThem(t *testing.T) {
	other := &besidePeer{}
	m := start(t, newStore(t), other)
	const upgraded = `{"status": {}, "runs_channels": true}`
	for _, step := range []struct{ answer, input, want string }{
		{`{"status": {}, "refusal": "unknown key \"channels\""}`, "in/a", "upgrade old"},
		{"", "in/a", "start or remove old"},
		{upgraded, "in/a", ""},
		{"", "in/b", ""}, // it is down, but has read channels
	} {
		other.answer = step.answer
		request := admin.ConfigRequest{Text: "channels: [{name: live/show, inputs: [" + step.input + "]}]"}
		_, err := m.Apply(t.Context(), request, "test")
		isRefusal := errors.Is(err, lb.ErrConflict) && strings.Contains(err.Error(), step.want) && len(m.History()) == 0
		if (step.want == "" && err != nil) || (step.want != "" && !isRefusal) {
			t.Errorf("beside a peer that answers %q: %v; want %q", step.answer, err, step.want)
		}
	}
}
