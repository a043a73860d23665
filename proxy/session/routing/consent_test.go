package routing_test

import (
	"context"
	"testing"

	"srsx/proxy"
	"srsx/proxy/session/routing"
)

// refusingHook refuses each client that it is asked about.
type refusingHook struct{ admission }

func (*refusingHook) Admit(_ context.Context, _ uint64, r proxy.Request) (bool, error) {
	if r.Continues {
		return true, nil
	}

	return false, proxy.ErrForbidden
}

func TestOnlyTheHooksYesToAStreamIsKept(t *testing.T) {
	r := run(t, newFake(liveOrigin("a")), routing.Config{Admission: new(refusingHook)})

	player := request()
	player.Publish = false
	player.Query = "token=wrong"

	document := player
	document.Kind = proxy.KindHLS
	document.File = "/notes/list.json"

	reader, err := r.Open(t.Context(), document)
	requireErr(t, "a document of no stream", err, nil)

	_, err = r.Open(t.Context(), player)
	requireErr(t, "a player beside that session", err, proxy.ErrForbidden)

	reader.End(nil)

	_, err = r.Open(t.Context(), player)
	requireErr(t, "a player after that session", err, proxy.ErrForbidden)
}
