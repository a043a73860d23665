package agent_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/proxy"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func TestFirstKeyPutsOutTheViewersWithoutOne(t *testing.T) {
	t.Parallel()

	for _, role := range []string{"proxy", "both", "edge", "member", "edge-without-token"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			lockDuringAShow(t, startStage(t), role)
		})
	}
}

// lockDuringAShow seats strangers and guests with a ticket while the room is open. Then a rule asks for tickets, which
// ends no session, and more guests come. The first key must end the strangers, and only those.
func lockDuringAShow(t *testing.T, origin *stage, role string) {
	t.Helper()

	v := &venue{t: t, role: role, stage: origin, folder: t.TempDir()}
	v.startPeers("", []string{"-place-timeout", "20s", withRTSP})
	v.beginShow("none")

	seatAll := func(query string) (seats []*seat) {
		for _, protocol := range origin.protocols {
			viewer := origin.takeSeat(t, v.front, protocol, query)
			waittest.Eventually(t, "media by "+protocol, func() bool { return viewer.shows()[1] })
			seats = append(seats, viewer)
		}

		return seats
	}

	strangers := seatAll("sign=wrong")
	strangers = append(strangers, seatAll("a=b")...)

	var guests []*seat
	if role != "edge-without-token" { // its one pull has no ticket
		ticket := ticketFor("live/room", time.Now().Add(time.Hour))
		guests = seatAll(ticket)

		runWithNotes(t, v.proxy, "config", "apply", agenttest.WriteFile(t, "access: {play: [{secrets: ["+ticketSecret+"]}]}"))
		guests = append(guests, seatAll(ticket)...)
	}

	requireMedia(t, strangers)

	printed := runWithNotes(t, v.proxy, "key", "create", "live/room", "-play")
	if !strings.Contains(printed, "This first key disconnects the viewers that have no key") {
		t.Errorf("the command does not say what has happened:\n%s", printed)
	}

	for _, stranger := range strangers {
		waittest.Eventually(t, "no more media by "+stranger.protocol, func() bool {
			before := stranger.amount()
			return !waittest.Poll(5*framePause, func() bool { return stranger.amount() > before })
		})
	}
	if len(guests) > 0 {
		waittest.Eventually(t, "the log has each stranger", func() bool { return countLockedOut(v.front) >= len(strangers) })
	}

	requireMedia(t, guests)
}

// amount returns a number that grows while media comes.
func (s *seat) amount() int {
	if s.webRTC != nil {
		return len(s.webRTC.Received())
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return len(s.received)
}

func requireMedia(t *testing.T, seats []*seat) {
	t.Helper()

	for i, viewer := range seats {
		before := viewer.amount()
		waittest.Eventually(t, fmt.Sprintf("viewer %d goes on by %s", i, viewer.protocol), func() bool { return viewer.amount() > before })
	}
}

func countLockedOut(p *agenttest.Peer) (count int) {
	for _, line := range p.Logged("session ended") {
		if line["reason"] == proxy.ErrLocked.Error() {
			count++
		}
	}

	return count
}

func TestFirstKeyEndsOnlyTheViewersOfItsStream(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")
	p.Publish(t, "other")

	p.Play(t, "cam")
	bystander := p.Play(t, "other")
	waittest.Eventually(t, "a viewer by HLS", func() bool { return p.HTTPStatus(t, "/live/cam.m3u8") == http.StatusOK })

	requireSaid(t, p, "key create live/cam", "stay on air (1)")
	requireSaid(t, p, "key create live/cam -play", "disconnects the viewers that have no key (2)")

	waittest.Eventually(t, "both viewers end", func() bool { return countLockedOut(p) == 2 })
	if status := p.HTTPStatus(t, "/live/cam.m3u8"); status != http.StatusForbidden {
		t.Errorf("the playlist without a key = %d; want 403", status)
	}

	agenttest.RequireFrames(t, bystander, "other")
	agenttest.RequireFrames(t, p.Play(t, "cam?key="+createPlayKey(t, p)), "cam")
}
