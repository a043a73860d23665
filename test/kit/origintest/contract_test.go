package origintest_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/origintest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// installed holds the real SRS binaries of this run.
var installed struct {
	once    sync.Once
	srs     []realorigin.Program
	missing []string
}

func TestMain(m *testing.M) {
	waittest.WaitTogether()

	code := m.Run()
	for _, name := range installed.missing {
		fmt.Println("missing, so the contract ran against the imitation alone:", name)
	}
	os.Exit(code)
}

func findSRS(t *testing.T) []realorigin.Program {
	installed.once.Do(func() {
		found, missing := realorigin.Find(t)
		installed.srs = slices.DeleteFunc(found, func(p realorigin.Program) bool { return p.Kind != realorigin.SRS })
		installed.missing = slices.DeleteFunc(missing, func(name string) bool { return !strings.HasPrefix(name, "SRS") })
	})
	return installed.srs
}

// subject is an origin under the contract: the imitation or a real SRS.
type subject struct {
	version         string
	rtmp, http, api string // host:port
	restart         func()
	beats           <-chan beat
}

// setup gives the imitation and SRS the same behaviour.
type setup struct {
	// imitation has Exact set if only the exact imitation passes the test. SRS takes its
	// MaxConnections and NoGOPCache too.
	imitation origintest.Config
	vhost     string // directives for the vhost of SRS; empty: srsFLV and srsHLS
	heartbeat bool   // send heartbeats to subject.beats
}

var exact = setup{imitation: origintest.Config{Exact: true}}

// contract runs a test against the imitation and against each real SRS.
func contract(t *testing.T, s setup, test func(t *testing.T, o subject)) {
	run := func(name string, start func(t *testing.T) subject) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
	t.Parallel()
	if !s.imitation.Exact {
		run("imitation", func(t *testing.T) subject { return startImitation(t, s) })
	}
	run("exact-imitation", func(t *testing.T) subject {
		stricter := s
		stricter.imitation.Exact = true
		return startImitation(t, stricter)
	})
	for _, program := range findSRS(t) {
		run(program.Name, func(t *testing.T) subject { return startSRS(t, program, s) })
	}
}

func startImitation(t *testing.T, s setup) subject {
	o := subject{version: origintest.Version}
	if s.heartbeat {
		s.imitation.Register, o.beats = startRegistry(t)
	}
	imitation := origintest.Start(t, s.imitation)
	o.rtmp = imitation.RTMP()
	o.http = imitation.HTTP()
	o.api = imitation.API()
	o.restart = func() { imitation.Restart(t) }
	return o
}

// srsConfig has short delays, but is otherwise the usual configuration of an origin.
const srsConfig = `
listen {rtmp}; max_connections %d; daemon off; pid {dir}/srs.pid; srs_log_tank console; ff_log_dir {dir};
http_server { enabled on; listen {http}; dir {html}; }
http_api { enabled on; listen {api}; }
%s
vhost __defaultVhost__ {
  tcp_nodelay on; min_latency on; play { mw_latency 10; mw_msgs 0; gop_cache %s; }
  %s
}
`

const (
	srsFLV = "http_remux { enabled on; mount [vhost]/[app]/[stream].flv; }"
	srsHLS = "hls { enabled on; hls_fragment 1; hls_path {html}; }"
)

func startSRS(t *testing.T, program realorigin.Program, s setup) subject {
	o := subject{version: strings.TrimPrefix(program.Name, "srs-")}
	heartbeat := ""
	if s.heartbeat {
		var url string
		url, o.beats = startRegistry(t)
		heartbeat = srsHeartbeat(o, url)
	}
	gopCache := "on"
	if s.imitation.NoGOPCache {
		gopCache = "off"
	}
	config := fmt.Sprintf(srsConfig, cmp.Or(s.imitation.MaxConnections, 100), heartbeat, gopCache, cmp.Or(s.vhost, srsFLV+"\n"+srsHLS))
	if !o.since("5.0.0") { // SRS 4 would call its makers' server, and SRS 8 refuses the directive
		config += "query_latest_version off;\n"
	}
	srs := realorigin.Start(t, program, config)
	o.rtmp = srs.RTMP
	o.http = srs.HTTP
	o.api = srs.API
	o.restart = func() { srs.Restart(t) }
	return o
}

// since reports whether the origin has a change. first names the first version with the change in
// each major release that got it, oldest first.
func (o subject) since(first ...string) bool {
	own := numbers(o.version)
	for _, version := range first {
		bound := numbers(version)
		if bound[0] == own[0] {
			return slices.Compare(own, bound) >= 0
		}
	}
	return own[0] > numbers(first[len(first)-1])[0]
}

func numbers(version string) []int {
	n := make([]int, 3)
	_, err := fmt.Sscanf(version, "%d.%d.%d", &n[0], &n[1], &n[2])
	if err != nil {
		panic(fmt.Sprintf("version %q: %v", version, err))
	}
	return n
}
