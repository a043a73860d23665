package show_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy/gate/show"
)

// The soak is too short to see these rows go.
func TestRowsExpireAfterADay(t *testing.T) {
	row := lb.Item{Revision: uint64(time.Now().UnixMilli())}

	at, _ := show.Tables()[0].Expiry(row)
	if kept := at.Sub(row.Written()); kept != 24*time.Hour {
		t.Errorf("a row is kept for %v", kept)
	}
}

type allGuarded struct{}

func (allGuarded) IsGuarded(lb.Stream) bool { return true }

func TestShowOnAirOutlastsThatDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := shared.New(shared.Config{Schema: show.Tables()})
		log := local.New(local.Config{Peer: "p", Store: store})
		defer func() { _ = log.Close() }()

		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
		shows := show.NewRegister(store, group.New("p", "p"), allGuarded{}, slog.New(slog.DiscardHandler))
		id := shows.Begin(t.Context(), stream, "anna")
		began := time.Now()

		for range 26 {
			shows.OpenFeed(t.Context(), stream, 1, began)
			time.Sleep(time.Hour)
		}

		if shows.Latest(stream).ID != id || shows.LastEncoder(stream) != "anna" {
			t.Errorf("after 26 hours the show is %q; want %q, with its encoder", shows.Latest(stream).ID, id)
		}
	})
}
