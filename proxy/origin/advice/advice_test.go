package advice_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
)

// oneSRS is an origin that has had every stream since some time.
type oneSRS struct {
	kind.Profiles

	origin lb.Origin
	since  time.Time
}

func (oneSRS) Await(context.Context, lb.Origin) kind.Profile {
	return kind.Profile{Dialect: srs.Kind{}.Dialect(kind.Identity{})}
}

func (o oneSRS) Lookup(lb.Stream) (lb.Placement, lb.Origin, bool) {
	return lb.Placement{Origin: o.origin.ID, Publishing: true}, o.origin, true
}

func (o oneSRS) Origin(lb.OriginID) (lb.OriginStatus, bool) {
	return lb.OriginStatus{Origin: o.origin}, true
}

func (o oneSRS) History(lb.Stream) []lb.Event {
	return []lb.Event{{Kind: lb.StreamPublished, Origin: o.origin.ID, At: o.since}}
}

func TestMissingPlaylistCountsOnlyAfterTheTimeForASegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fleet := oneSRS{origin: lb.Origin{ID: "a"}, since: time.Now()}
		adviser := advice.New(fleet, fleet)
		stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}

		adviser.LacksPlaylist(t.Context(), fleet.origin, stream)
		time.Sleep(time.Minute)
		if lacks := adviser.Lacks(); len(lacks) > 0 {
			t.Errorf("after an early viewer: %+v; want nothing", lacks)
		}

		adviser.LacksPlaylist(t.Context(), fleet.origin, stream)
		if lacks := adviser.Lacks(); len(lacks) != 1 || !strings.Contains(lacks[0].Setting, "hls { enabled on; }") {
			t.Errorf("after a later viewer: %+v; want the setting", lacks)
		}

		adviser.Served(fleet.origin, stream, kind.HLS)
		if lacks := adviser.Lacks(); len(lacks) > 0 {
			t.Errorf("after a playlist: %+v; want nothing", lacks)
		}
	})
}
