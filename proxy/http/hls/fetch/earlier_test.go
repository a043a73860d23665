package fetch_test

import (
	"net/http"
	"testing"

	"srsx/lb"
)

// After a hot restart, the new process has the last playlist, but has served no viewer yet.
func TestViewerThatMayNotGetTheLastPlaylistWaitsForTheEncoder(t *testing.T) {
	t.Parallel()

	m := startBeforeMove(t, "mpegts", "mpegts", 0)
	openPublisher(t, m.Peer, lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"})
	m.Read(t, m.polled)

	m.first.failures <- http.StatusInternalServerError
	m.first.failures <- http.StatusNotFound

	response, _ := m.Do(t, http.MethodGet, m.polled, "User-Agent", "another player")
	if response.StatusCode != http.StatusOK {
		t.Errorf("status %d; want the playlist", response.StatusCode)
	}
	if len(m.first.failures) > 0 {
		t.Error("the viewer got its answer before the origin had accepted it")
	}
}
