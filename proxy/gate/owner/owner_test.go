package owner_test

import (
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/gate/owner"
)

// site has locks for live/room, live/anna and live/anna_smith, and a rule for paid/*. Clients have published the others.
type site struct{}

func (site) Standing(s lb.Stream) owner.Standing {
	isLocked := slices.Contains([]string{"live/room", "live/anna", "live/anna_smith"}, s.Short())
	isPublished := slices.Contains([]string{"live/cam", "live/room-best", "live/2026", "dvr/film"}, s.Short())

	return owner.Standing{Exists: isLocked || isPublished, IsPrivate: isLocked, HasLock: isLocked}
}

func (site) HasApp(_, app string) bool { return app == "paid" }
func (site) Apps() []string            { return []string{"paid"} }
func (site) HasRule(s lb.Stream) bool  { return s.App == "paid" }

func TestClaimsToAFile(t *testing.T) {
	const none = "-"

	for file, want := range map[string]string{ // the owner, and then the other claims
		"/live/room-001.png":                            "live/room",
		"/live/room/2026/12/24/20.15.00.000.mkv":        "live/room",
		"/dvr/live/room.1700000000000.mp4":              "live/room",
		"/live/anna_smith.1700000000000.mp4":            "live/anna_smith",
		"/live/cam_with_room.jpg":                       "live/cam live/room",
		"/live/room-best.png":                           "live/room-best live/room",
		"/live/old_rec.1700000000000.mp4":               "live/old_rec live/old live/rec",
		"/live/room1700000000000.mp4":                   "live/room",
		"/paid/film-7.png":                              "paid/film",
		"/paid/film-2.mp4":                              "paid/film-2 paid/film",
		"/thumbs/room.jpg":                              none + " live/room",
		"/room.1700000000000.mp4":                       none + " live/room",
		"/live/snapshot.png":                            none,
		"/live/2026/12/24.mp4":                          none,
		"/dvr/film.m3u8":                                "dvr/film",
		"/dvr/film-7.ts":                                "dvr/film",
		"/dvr/film.1700000000000.mp4":                   none,
		"/live/cam" + strings.Repeat("-a", 30) + ".png": none,
		"/.png": none,
	} {
		claims := owner.Find(site{}, lb.DefaultVHost, file)

		got := []string{none}
		if !claims.Owner.IsZero() {
			got[0] = claims.Owner.Short()
		}
		for _, s := range slices.Concat(claims.Others, claims.Possible) {
			got = append(got, s.Short())
		}

		if strings.Join(got, " ") != want {
			t.Errorf("%s: %q; want %s", file, got, want)
		}
	}
}

func TestPlaylistInAnotherFolderHasANamesake(t *testing.T) {
	for app, want := range map[string]int{"hls": 1, "paid": 0, "live": 0} {
		if got := owner.Namesakes(site{}, lb.Stream{VHost: lb.DefaultVHost, App: app, Name: "room"}); len(got) != want {
			t.Errorf("%s/room: %v; want %d", app, got, want)
		}
	}
}
