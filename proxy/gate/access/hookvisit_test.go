package access_test

import (
	"testing"
	"time"

	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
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

func TestConsentOfTheHooksHoldsForOneLogin(t *testing.T) {
	t.Parallel()
	guard := access.New(access.Config{Reconnect: time.Hour}, access.Peers{})
	stranger := proxy.Request{Kind: "hls", Shared: true, Returns: true, Query: "lang=en"}
	viewer := stranger
	viewer.Authorization = "Basic YTpi"

	guard.NoteConsent(viewer, "a.1")
	guard.ConsentOf(&viewer).Keep(show.Show{ID: "a.1"})

	if !guard.HasConsent(viewer, "a.1") || guard.HasConsent(stranger, "a.1") {
		t.Error("only the viewer with the login may change edges")
	}
	if !guard.ConsentOf(&viewer).IsKeptHere() || guard.ConsentOf(&stranger).IsKeptHere() {
		t.Error("only the viewer with the login may try again")
	}
}
