package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"srsx/lb"
)

func TestSRSAPIShowsNoQueryInAName(t *testing.T) {
	t.Parallel()
	const entry = `{"id":"1","app":"live...vhost...tv&key=SECRET","name":"café?key=a/SECRET","url":"/live/café#sign=SECRET",` +
		`"tcUrl":"rtmp://h/live?vhost=tv"}`
	const want = "map[app:live id:1 name:café origin:o tcUrl:rtmp://h/live?vhost=tv url:/live/café]"
	a := apiBefore(t, nil, fmt.Sprintf(`{"code":0,"streams":[%s],"clients":[%[1]s],"stream":%[1]s,"client":%[1]s}`, entry))
	for _, path := range []string{"streams/", "clients/", "streams/1", "clients/1"} {
		_, body := a.call("GET", "/api/v1/"+path, "", "127.0.0.1")
		if got := fmt.Sprint(body); !strings.Contains(got, want) || strings.Contains(got, "SECRET") {
			t.Errorf("%s = %s; want %s", path, got, want)
		}
	}
}

func TestSRSAPIShowsNoEndOfAToken(t *testing.T) {
	t.Parallel()
	a := apiBefore(t, nil, `{"code":0,"streams":[{"app":"live/cam","name":"SECRET","url":"/live/cam/SECRET"},`+
		`{"app":"live/cam","name":"low","url":"/live/cam/low"}]}`)
	cam := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	low := lb.Stream{VHost: lb.DefaultVHost, App: "live/cam", Name: "low"}
	if err := a.balancer.Adopt(t.Context(), "o", cam, low); err != nil {
		t.Fatal(err)
	}
	const want = "[map[app:live name:cam origin:o url:/live/cam] map[app:live/cam name:low origin:o url:/live/cam/low]]"
	_, body := a.call("GET", "/api/v1/streams/", "", "127.0.0.1")
	if got := fmt.Sprint(body["streams"]); got != want {
		t.Errorf("streams = %s; want %s", got, want)
	}
}
