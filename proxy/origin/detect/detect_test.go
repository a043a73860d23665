package detect_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
)

// answer is a response: its status, its header Server and its body.
type answer struct {
	status       int
	server, body string
}

// apis answers by host and path. It refuses the connection to any other host.
type apis struct {
	mu      sync.Mutex
	answers map[string]answer
	asked   []string // host, path and Authorization
}

func (a *apis) RoundTrip(r *http.Request) (*http.Response, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked = append(a.asked, strings.TrimSpace(r.URL.Host+r.URL.Path+" "+r.Header.Get("Authorization")))
	found, ok := a.answers[r.URL.Host+r.URL.Path]
	if !ok {
		return nil, errors.New("connection refused")
	}
	return &http.Response{
		StatusCode: found.status, Header: http.Header{"Server": {found.server}}, Body: io.NopCloser(strings.NewReader(found.body)),
	}, nil
}

func (a *apis) set(at string, to answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.answers[at] = to
}

func (a *apis) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.asked)
}

const greeting = "o:1" + kind.GreetingPath

func srsAnswer(major, revision int) answer {
	const form = `{"code":0,"server":"vid-1","service":"run1","pid":"7","data":{"major":%d,"minor":0,"revision":%d}}`
	return answer{http.StatusOK, "SRS", fmt.Sprintf(form, major, revision)}
}

func origin(api ...string) lb.Origin {
	return lb.Origin{ID: "o", Static: true, Endpoints: lb.Endpoints{RTMP: []string{"o:9"}, API: api}}
}

func TestKindsAreRecognised(t *testing.T) {
	for want, answers := range map[string]map[string]answer{
		"srs 7.0.18 vid-1 run1 7": {greeting: srsAnswer(7, 18)},
		"srs 8.0.3":               {greeting: {401, "SRS/8.0.3(Free)", "Unauthorized"}},
		"srs 4.0.271 vid-4 t555 1": {
			greeting:                     {200, "", `{"code":0,"server":"vid-4","data":{"major":4,"minor":0,"revision":271}}`},
			"o:1/api/v1/self_proc_stats": {200, "", `{"code":0,"data":{"pid":1,"starttime":555}}`},
		},
		"mediamtx 1.17.0":   {greeting: {302, "mediamtx", ""}, "o:2/v3/info": {200, "mediamtx", `{"version":"v1.17.0"}`}},
		"mediamtx":          {greeting: {302, "mediamtx", ""}},
		"nginx-rtmp 1.22.1": {greeting: {404, "nginx/1.22.1", "<html>"}},
		"srsx 1.2.3":        {greeting: {200, "", `{"server":"srsx","data":{"name":"srsx","version":"v1.2.3","major":1,"minor":2}}`}},
		"generic":           {greeting: {200, "lal", `[1]`}},
	} {
		client := kind.Client{Origin: origin("o:1", "o:2"), Transport: &apis{answers: answers}}
		p, err := detect.Ask(t.Context(), client, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(strings.Fields(strings.Join([]string{p.Kind.Name(), p.Version.String(), p.Server, p.Service, p.PID}, " ")), " ")
		if got != want {
			t.Errorf("profile = %q; want %q", got, want)
		}
	}
}

func TestAConfiguredKindWins(t *testing.T) {
	named, err := detect.Named("MediaMTX")
	if err != nil {
		t.Fatal(err)
	}
	client := kind.Client{Origin: origin("o:1"), Transport: &apis{answers: map[string]answer{greeting: {404, "nginx/1.22.1", ""}}}}
	p, err := detect.Ask(t.Context(), client, named)
	if err != nil || p.Kind.Name() != "mediamtx" || p.Version.IsKnown() || !p.OnePartPaths {
		t.Errorf("profile = %+v, %v; want MediaMTX without a version", p, err)
	}
	if _, err := detect.Named("wowza"); err == nil || !strings.Contains(err.Error(), "nginx-rtmp") {
		t.Errorf("an unknown kind gives %v; want the list of kinds", err)
	}
}

func TestCredentialsGoOnlyToAnAPI(t *testing.T) {
	for _, c := range []struct {
		at          lb.Endpoints
		credentials kind.Credentials
		want        string
	}{
		{lb.Endpoints{API: []string{"o:1"}}, "a:b", " Basic YTpi"},
		{lb.Endpoints{API: []string{"o:1"}}, "bearer=t:1", " Bearer t:1"},
		{lb.Endpoints{HTTP: []string{"o:1"}}, "a:b", ""},
	} {
		transport := &apis{answers: map[string]answer{greeting: srsAnswer(8, 1)}}
		_, err := detect.Ask(t.Context(), kind.Client{Origin: lb.Origin{Endpoints: c.at}, Credentials: c.credentials, Transport: transport}, nil)
		if err != nil || !slices.Equal(transport.asked, []string{greeting + c.want}) {
			t.Errorf("requests = %q, %v; want one with%s", transport.asked, err, c.want)
		}
	}
}

func TestDialectsOfSRS(t *testing.T) {
	for version, want := range map[[2]int]string{
		{4, 271}: "dots json", {5, 181}: "json", {5, 182}: "", {6, 79}: "json", {6, 80}: "", {7, 108}: "", {7, 109}: "dots", {8, 1}: "dots",
	} {
		client := kind.Client{Origin: origin("o:1"), Transport: &apis{answers: map[string]answer{greeting: srsAnswer(version[0], version[1])}}}
		p, _ := detect.Ask(t.Context(), client, nil)
		if p.DottedNames != strings.Contains(want, "dots") || p.JSONOnly != strings.Contains(want, "json") {
			t.Errorf("SRS %s: dotted names %t, only JSON %t; want %q", p.Version, p.DottedNames, p.JSONOnly, want)
		}
	}
}

// watch runs a detector for one origin on the fake clock.
func watch(t *testing.T, test func(t *testing.T, d *detect.Detector, a *apis, change func(func(*lb.Origin)))) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a := &apis{answers: map[string]answer{}}
		o := origin("o:1")
		d := detect.New(detect.Config{
			Transport: a, Configured: func(lb.Origin) kind.Kind { return nil }, Credentials: func(lb.Origin) kind.Credentials { return "" },
			Origins: func() []lb.OriginStatus {
				a.mu.Lock()
				defer a.mu.Unlock()
				return []lb.OriginStatus{{Origin: o}}
			},
		})
		go d.Run(t.Context()) //nolint:errcheck // it never fails
		test(t, d, a, func(change func(*lb.Origin)) {
			a.mu.Lock()
			defer a.mu.Unlock()
			change(&o)
		})
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestEveryAddressIsPossibleUntilAllOriginsHaveAnswered(t *testing.T) {
	watch(t, func(t *testing.T, d *detect.Detector, a *apis, _ func(func(*lb.Origin))) {
		t.Helper()
		pass(3 * time.Second)
		if f := d.Fleet(); !f.Unsettled || !f.Possible.OnePartPaths || f.Known.OnePartPaths {
			t.Errorf("fleet before an answer = %+v", f)
		}
		a.set(greeting, answer{200, "", `{"data":{"name":"srsx","features":["unsettled"]}}`})
		pass(5 * time.Second)
		if f := d.Fleet(); !f.Unsettled {
			t.Errorf("fleet behind a peer that waits = %+v", f)
		}
		a.set(greeting, answer{200, "", `{"data":{"name":"srsx","features":["folders","one-part-paths"]}}`})
		pass(2 * time.Second)
		if got := d.Fleet().Features(); !slices.Equal(got, []string{"folders", "one-part-paths"}) {
			t.Errorf("features = %q; want those of the peer", got)
		}
		a.set(greeting, srsAnswer(7, 18))
		pass(12 * time.Second)
		if f := d.Fleet(); f.Unsettled || f.Possible.OnePartPaths || f.Possible.FolderFiles != nil {
			t.Errorf("fleet of SRS = %+v", f)
		}
	})
}

func TestARegisteredOriginIsAskedOnceForEachRun(t *testing.T) {
	watch(t, func(t *testing.T, d *detect.Detector, a *apis, change func(func(*lb.Origin))) {
		t.Helper()
		a.set(greeting, srsAnswer(6, 183))
		var current lb.Origin
		restart := func(service string) {
			change(func(o *lb.Origin) {
				o.Static = false
				o.Incarnation.Service = service
				current = *o
			})
			pass(2 * time.Second)
		}
		restart("first")
		before := a.count()
		a.set(greeting, srsAnswer(7, 128))
		pass(10 * time.Minute)
		if got := d.Await(t.Context(), current).Version.String(); got != "6.0.183" || a.count() != before {
			t.Errorf("version = %s after %d more requests; want the old one and none", got, a.count()-before)
		}
		restart("second")
		if got := d.Of(current).Version.String(); got != "7.0.128" {
			t.Errorf("version after a restart = %s", got)
		}
	})
}

// silent is an API behind a firewall that drops packets.
type silent struct{}

func (silent) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestASilentOriginDelaysOnlyItsFirstCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := detect.New(detect.Config{
			Transport:   silent{},
			Configured:  func(lb.Origin) kind.Kind { return nil },
			Credentials: func(lb.Origin) kind.Credentials { return "" },
		})

		for _, want := range []time.Duration{2 * time.Second, 0, 0} {
			began := time.Now()
			d.AwaitFirst(t.Context(), origin("api:1985"))
			if got := time.Since(began); got != want {
				t.Errorf("waited for %v; want %v", got, want)
			}

			pass(time.Minute)
		}
	})
}

func TestEdgeLearnsTheLoginsBehindAPeer(t *testing.T) {
	client := kind.Client{Origin: origin("o:1", "o:2"), Transport: &apis{answers: map[string]answer{
		greeting: {302, "mediamtx", ""}, "o:2/v3/config/global/get": {200, "mediamtx", `{"authMethod":"jwt"}`},
	}}}
	atProxy, err := detect.Ask(t.Context(), client, nil)
	if err != nil {
		t.Fatal(err)
	}

	peer, _ := detect.Named("srsx")
	atEdge := peer.Dialect(kind.Identity{Features: kind.Fleet{Known: kind.Union(atProxy.Dialect)}.Features()})
	if !atEdge.ChecksTokens || !slices.Contains(atEdge.TokenParameters, "token") || !slices.Contains(atEdge.LoginParameters, "pass") {
		t.Errorf("dialect at the edge = %+v; want the origin's logins and tokens", atEdge)
	}
}
