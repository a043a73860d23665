package agent_test

import (
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

func TestOpenRenditionsOfALockedStreamAreNamed(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{match: [live/paid, live/room_hd], keys: [k1]}, {allow: all}]}"})
	p.StartOrigin(t, origintest.Config{})
	for _, name := range []string{"room", "room_ld", "room-720p", "room_hd", "rooms", "paid_ld"} {
		p.Publish(t, name)
		agenttest.RequireFrames(t, p.Play(t, name+"?key=k1"), name)
	}

	for _, step := range []struct{ command, want string }{
		{"key create live/room", ""},
		{"key create -play live/room", "live/room: live/room-720p, live/room_ld;"},
		{"doctor -format json", `a locked stream: live/paid_ld, live/room-720p, live/room_ld"`},
		{"key create -play live/room_ld", ""},
		{"key create -play live/room", "live/room: live/room-720p;"},
		{"key create -play live/room-720p", ""},
		{"key create -play live/paid_ld", ""},
		{"doctor -format json", ""},
	} {
		_, out, errs := p.Run(strings.Fields(step.command)...)

		_, warning, hasWarned := strings.Cut(out+errs, "may be a rendition of ")
		if hasWarned != (step.want != "") || !strings.HasPrefix(warning, step.want) {
			t.Errorf("%s says %s%s; want the warning %q", step.command, out, errs, step.want)
		}
	}
}
