package discovery_test

import (
	"fmt"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/discovery"
)

// report is the app and the name under which an origin knows a stream.
type report struct{ app, name string }

// reports makes origin a list a publisher and call the hook for it.
func (f *fleet) reports(r report) {
	f.with(func() {
		f.bodies["a"] = fmt.Sprintf(`{"code":0,"streams":[{"url":"/%s/%s","app":%[1]q,"name":%[2]q,"publish":{"active":true,"cid":"1"}}]}`, r.app, r.name)
	})
	f.must(f.finder.Notify("a", discovery.Callback{Action: "on_publish", App: discovery.Text(r.app), Stream: discovery.Text(r.name)}))
}

// wantListed checks the only stream that the check of origin a shows.
func (f *fleet) wantListed(want lb.Stream) {
	f.t.Helper()
	origin, _ := f.Origin("a")
	listing, err := f.finder.List(f.t.Context(), origin.Origin)
	f.must(err)
	if got := listing.Streams(); len(got) != 1 || got[0] != want {
		f.t.Errorf("listed %v; want %v", got, want)
	}
}

var (
	cafe = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "café"}

	cafeWithQuery = []report{
		{"live", "café?key=K"},
		{"live", "café#key=K"},
		{"live", "café.flv?key=K.1"},
		{"live", "café?key=K/L&x=.."},
		{"live", "café...vhost...tv&key=K"},
		{"live", "café&key=K"},
		{"live", "café%3Fkey%3DK"},
		{"live?key=K", "café"},
		{"live...vhost...tv?key=K/L", "café#sign=S"},
	}
)

func TestAFoundStreamHasNoQuery(t *testing.T) {
	for _, r := range cafeWithQuery {
		run(t, func(f *fleet) {
			f.reports(r)
			f.wantAfter(50*time.Millisecond, cafe.Short()+"@a") // by the hook
			f.wantAfter(time.Minute, cafe.Short()+"@a")
			f.wantListed(cafe)
		})
	}
}

func TestOurPublisherIsRecognizedWithItsQuery(t *testing.T) {
	splitAtSlash := []report{{"live/café", "L"}, {"live/café", "L&key=K"}}
	for _, r := range append(splitAtSlash, cafeWithQuery...) {
		run(t, func(f *fleet) {
			f.openOnA(cafe.String(), true)
			f.reports(r)
			f.wantAfter(50*time.Millisecond, "")
			f.wantAfter(time.Minute, "")
			f.wantListed(cafe)
		})
	}
}

func TestOurPublisherIsRecognizedByANameThatLooksLikeAQuery(t *testing.T) {
	run(t, func(f *fleet) {
		f.openOnA("live/cam&key=K", true)
		f.reports(report{"live", "cam&key=K"})
		f.wantAfter(time.Minute, "")
	})
}

func TestOrdinaryNamesAreFoundWhole(t *testing.T) {
	for _, name := range []string{"R&D", "YWJjZA==", "a,b;c", "cam...1"} {
		run(t, func(f *fleet) {
			f.reports(report{"live", name})
			f.wantListed(lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name})
		})
	}
}

func TestAStreamBelowOurOwnIsFound(t *testing.T) {
	run(t, func(f *fleet) {
		f.openOnA("live/cam", true)
		f.with(func() {
			f.bodies["a"] = `{"code":0,"streams":[{"app":"live","name":"cam","publish":{"active":true}},{"app":"live/cam","name":"low","publish":{"active":true}}]}`
		})
		f.wantAfter(promise, lb.Stream{VHost: lb.DefaultVHost, App: "live/cam", Name: "low"}.Short()+"@a")
	})
}
