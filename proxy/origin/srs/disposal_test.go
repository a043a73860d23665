package srs_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
)

// clusterAPI knows the stream live/show only.
type clusterAPI struct{}

func (clusterAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	origin := "null"
	if r.URL.Path == "/api/v1/clusters" && r.URL.Query().Get("stream") == "show" {
		origin = `{"ip":"127.0.0.1","port":1935}`
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"code":0,"data":{"origin":` + origin + `}}`))}, nil
}

func timeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestPublisherComesBeforeOrAfterADisposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			name  string
			api   []string
			waits bool
		}{{"show", []string{"a:1985"}, false}, {"ended", []string{"a:1985"}, true}, {"show", nil, true}} {
			client := kind.Client{Origin: lb.Origin{Endpoints: lb.Endpoints{API: c.api}}, Transport: clusterAPI{}}
			waited := timeOf(func() { srs.AwaitDisposal(t.Context(), client, lb.Stream{App: "live", Name: c.name}) })
			if (waited > 100*time.Millisecond) != c.waits {
				t.Errorf("%+v: waited %s", c, waited)
			}
		}
	})
}

func TestDisposalsQueueAtEachOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d srs.Disposals
		turn := func(origin lb.OriginID) time.Duration {
			return timeOf(func() { d.Add(origin)(t.Context()) }).Truncate(100 * time.Millisecond)
		}
		d.Add("a")
		d.Add("a")
		other := turn("b")
		third := turn("a")
		time.Sleep(time.Second)
		later := turn("a")
		if other != 0 || third != 200*time.Millisecond || later != 0 {
			t.Errorf("waited %s at another origin, %s behind two streams, and %s later", other, third, later)
		}
	})
}
