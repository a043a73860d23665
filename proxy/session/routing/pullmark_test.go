package routing_test

import (
	"errors"
	"testing"

	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/routing"
)

func TestEdgeWithATokenMustMarkAGuardedPull(t *testing.T) {
	const secret = "secret"

	guarded := access.Config{Play: []access.Rule{{Keys: []string{secret}}}}
	signed := access.New(guarded, access.Peers{}).SignPull(stream, "") // a token signs as a key does
	marked := access.PullMark{Edge: access.EdgeMark("paris")}.AddTo(signed)

	for name, c := range map[string]struct {
		rules access.Config
		query string
		want  error
	}{
		"guarded, with a mark": {guarded, marked, nil},
		"guarded, without":     {guarded, signed, proxy.ErrEdgeTooOld},
		"open, without":        {access.Config{}, signed, nil},
	} {
		guard := access.New(c.rules, access.Peers{})
		guard.SetEdgeTokens([]access.EdgeToken{{Name: "paris", Secret: secret}})

		pull := request()
		pull.Publish = false
		pull.Query = c.query

		s, err := run(t, newFake(liveOrigin("a")), routing.Config{Access: guard}).Open(t.Context(), pull)
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v; want %v", name, err, c.want)
		}
		if err == nil {
			s.End(nil)
		}
	}
}
