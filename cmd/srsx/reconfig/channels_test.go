package reconfig

import (
	"errors"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/test/kit/grouptest"
)

func TestChannelsAreSharedOnlyIfAllMembersRunThem(t *testing.T) {
	others := make(map[string]grouptest.Peer)
	m := start(t, newStore(t), grouptest.With("new", others))
	const upgraded = `{"status": {}, "runs_channels": true}`
	for _, step := range []struct{ answer, input, want string }{
		{`{"status": {}, "refusal": "unknown key \"channels\""}`, "in/a", "upgrade old"},
		{"", "in/a", "start or remove old"},
		{upgraded, "in/a", ""},
		{"", "in/b", ""}, // it is down, but has read channels
	} {
		others["old"] = grouptest.Saying(step.answer)
		request := client.ConfigRequest{Text: "channels: [{name: live/show, inputs: [" + step.input + "]}]"}
		_, err := m.Apply(t.Context(), request, "test")
		isRefusal := errors.Is(err, lb.ErrConflict) && strings.Contains(err.Error(), step.want) && len(m.History()) == 0
		if (step.want == "" && err != nil) || (step.want != "" && !isRefusal) {
			t.Errorf("beside a peer that answers %q: %v; want %q", step.answer, err, step.want)
		}
	}
}
