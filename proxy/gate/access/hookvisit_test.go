package access_test

import (
	"testing"
	"time"

	"srsx/proxy"
	"srsx/proxy/gate/access"
)

func TestConsentOfTheHooksHoldsForOneShow(t *testing.T) {
	t.Parallel()
	guard := access.New(access.Config{Reconnect: time.Hour}, access.Peers{})
	viewer := proxy.Request{Kind: "hls", Shared: true, Returns: true, Query: "token=a"}

	guard.NoteConsent(viewer, "a.1")

	if !guard.HasConsent(viewer, "a.1") || guard.HasConsent(viewer, "a.2") {
		t.Error("a viewer that changes edges must keep the consent for its show, and for no other")
	}
}
