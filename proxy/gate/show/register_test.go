package show_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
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
		shows := show.NewRegister(store, allGuarded{}, slog.New(slog.DiscardHandler))
		id := shows.Begin(t.Context(), stream, "anna")

		for range 26 {
			shows.KeepAlive(t.Context(), stream)
			time.Sleep(time.Hour)
		}

		if shows.Latest(stream).ID != id || shows.RecordOf(stream).Encoder != "anna" {
			t.Errorf("after 26 hours the show is %q; want %q, with its encoder", shows.Latest(stream).ID, id)
		}
	})
}

// These are the rows as release 0.7.0 has stored them, and as it must read them in a rolling upgrade.
func TestRecordKeepsItsStoredForm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := shared.New(shared.Config{Schema: show.Tables()})
		log := local.New(local.Config{Peer: "p", Store: store})
		defer func() { _ = log.Close() }()

		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
		shows := show.NewRegister(store, allGuarded{}, slog.New(slog.DiscardHandler))

		for _, step := range []struct {
			do    func()
			row   string
			phase show.Phase
		}{
			{func() { shows.Begin(t.Context(), stream, "closed") }, "946684800000 946684800000 on closed", show.OnAir},
			{func() { shows.Claim(t.Context(), stream, "") }, "946684800001 946684800000 on closed true", show.OnAir},
			{func() { shows.End(t.Context(), stream) }, "946684800002 946684800000 break closed true", show.InBreak},
			{func() { _ = shows.Close(t.Context(), stream) }, "946684805000 946684800000 closed ", show.Closed},
		} {
			step.do()
			synctest.Wait()

			var values []string
			for item := range store.Tables().Scan("shows", "") {
				values = append(values, item.Value)
			}

			if phase := shows.RecordOf(stream).Phase; phase != step.phase || !slices.Equal(values, []string{"946684800000", step.row}) {
				t.Errorf("the rows are %q, in the phase %q; want %q", values, phase, step.row)
			}
		}
	})
}

// slowStore takes half a second for each write.
type slowStore struct{ lb.Store }

func (s slowStore) WriteItems(ctx context.Context, writes ...lb.ItemWrite) error {
	time.Sleep(time.Second / 2)

	return s.Store.WriteItems(ctx, writes...)
}

func TestBreakOutlastsAnEarlierRowThatIsStillOnItsWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := shared.New(shared.Config{Schema: show.Tables()})
		log := local.New(local.Config{Peer: "p", Store: store})
		defer func() { _ = log.Close() }()

		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
		shows := show.NewRegister(slowStore{store}, allGuarded{}, slog.New(slog.DiscardHandler))
		shows.Begin(t.Context(), stream, "anna")
		time.Sleep(time.Minute)

		shows.Claim(t.Context(), stream, "anna")
		time.Sleep(time.Millisecond)
		shows.End(t.Context(), stream)
		time.Sleep(time.Minute)
		_ = shows.LogJob().Do(t.Context())

		other := show.NewRegister(store, allGuarded{}, slog.New(slog.DiscardHandler))
		if phase := other.RecordOf(stream).Phase; phase != show.InBreak {
			t.Errorf("another peer has the phase %q", phase)
		}
	})
}
