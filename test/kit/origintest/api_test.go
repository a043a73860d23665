package origintest_test

import (
	"fmt"
	"net/http"
	"testing"

	"srsx/test/kit/origintest"
)

var listing = setup{imitation: origintest.Config{ListStreams: true}}

func TestVersionsAnswersAnyMethodOnBothPorts(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		for _, addr := range []string{o.api, o.http} {
			for _, method := range []string{http.MethodGet, http.MethodPost} {
				r, err := request(t, method, addr+"/api/v1/versions")
				must(t, err)
				equal(t, "Content-Type", r.header.Get("Content-Type"), "application/json")
				d := r.document(t)
				equal(t, "code", d.at("code"), 0.0)
				requireType[string](t, d, "server", "service", "pid")
				equal[any](t, "version", d.at("data.version"), o.version)
				equal(t, "numbers", fmt.Sprintf("%v.%v.%v", d.at("data.major"), d.at("data.minor"), d.at("data.revision")), o.version)
			}
		}
	})
}

func TestStreamIsListedFromItsFirstClient(t *testing.T) {
	contract(t, listing, func(t *testing.T, o subject) {
		requireType[string](t, get(t, o.api+"/api/v1/streams/").document(t), "server", "service", "pid")
		o.play(t, "cam")
		equal(t, "active with a player alone", o.awaitListed(t).at("publish.active"), false)

		o.publish(t, "cam?token=x").send(t, 1)
		s := o.awaitListed(t)
		equal(t, "active", s.at("publish.active"), true)
		equal(t, "app", s.at("app"), "live")
		equal(t, "name", s.at("name"), "cam")
		equal(t, "url", s.at("url"), "/live/cam")
		equal[any](t, "tcUrl", s.at("tcUrl"), "rtmp://"+o.rtmp+"/live")
		requireType[string](t, s, "id", "vhost", "publish.cid")
	})
}

func TestStreamsComeInPages(t *testing.T) {
	contract(t, listing, func(t *testing.T, o subject) {
		for i := range 12 {
			o.publish(t, fmt.Sprint("cam", i))
		}
		least := 10
		if o.since("7.0.103") {
			least = 3
		}
		for query, want := range map[string]int{"": 10, "?count=3": least, "?count=11": 11, "?count=1000": 12, "?start=10": 2} {
			equal(t, "streams for "+query, len(o.streams(t, query)), want)
		}
	})
}

func TestStreamsWithoutSlashIsRedirected(t *testing.T) {
	contract(t, listing, func(t *testing.T, o subject) {
		r := get(t, o.api+"/api/v1/streams?count=20")
		equal(t, "status", r.status, http.StatusFound)
		equal(t, "Location", r.header.Get("Location"), "/api/v1/streams/?count=20")
	})
}
