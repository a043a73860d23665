//go:build full && linux && long

package e2e

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/proxy/admin/client"
	"srsx/test/kit/cameratest"
	"srsx/test/kit/clips"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

func TestGuidesCamera(t *testing.T) {
	t.Parallel()

	withEachOrigin(t, func(r *reader) {
		t := r.t
		heavy(t)

		host := r.lan.Host(t)
		listener, err := host.Listen(t.Context(), "tcp", ":554")
		if err != nil {
			t.Fatal(err)
		}
		cam := cameratest.Start(t, cameratest.Config{Clip: clips.Make(t, clips.Plain(), 2*time.Second), Listener: listener})
		r.values["CAMERA"] = host.IP()

		_, encoder := r.putOriginsBehindAPeer()
		encoder.Kill()

		r.open("docs/guides/cameras.md")
		defer r.finish()
		r.follow("## Allow the cameras' network")
		r.follow("## Add the camera")
		waittest.Eventually(t, "the camera is idle", func() bool { return cam.Connections.Load() == 0 })

		r.watchInBrowser("## Watch it")
		sees := r.at("peer1").keepWatching(t, r.addresses("## Watch it")[0])
		sees(160)
		r.follow("## Watch it")

		r.follow("## Remove it")
		waittest.Eventually(t, "the camera is free", func() bool { return cam.Connections.Load() == 0 })
	})
}

func TestThousandCamerasOutliveTheLeader(t *testing.T) {
	const cameras, watched, limit = 1000, 50, 7 * time.Second

	cam := cameratest.Start(t, cameratest.Config{Clip: clips.Make(t, clips.Plain(), 2*time.Second)})
	peers := startCameraPeers(t)
	add := func(n int) error {
		request := client.ChannelRequest{Inputs: []string{fmt.Sprint(cam.Address, "?n=", n)}, OnDemand: true}
		_, _, err := client.New(peers[n%len(peers)].System, "", nil).AddChannel(t.Context(), fmt.Sprint("live/cam", n), request)
		return err
	}

	began := time.Now()
	var applications errgroup.Group
	applications.SetLimit(16)
	for n := range cameras {
		applications.Go(func() error { return add(n) })
	}
	if err := applications.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d cameras were added in %s", cameras, time.Since(began))

	members, _ := peers[0].Members(t.Context())
	leader := slices.IndexFunc([]string{"peer1", "peer2", "peer3"}, func(name string) bool { return members[name].Leader })
	if leader < 0 {
		t.Fatalf("no leader among %v", members)
	}

	wall := watchCameras(t, peers[(leader+1)%len(peers)], watched)
	pulledOnce := func() bool { return cam.Connections.Load() == watched }
	waittest.Eventually(t, "each watched camera is pulled once", pulledOnce)
	if add(cameras) == nil {
		t.Error("a channel beyond the limit was added")
	}

	peers[leader].Kill()
	var longest time.Duration
	for end := time.Now().Add(limit + 3*time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for i := range wall {
			longest = max(longest, time.Since(*wall[i].Load()))
		}
	}

	t.Logf("the longest pause was %s", longest)
	if longest > limit || longest < time.Second {
		t.Errorf("want at most %s, and a pause that shows that the leader had cameras", limit)
	}
	waittest.Eventually(t, "each watched camera is pulled once again", pulledOnce)
}

// startCameraPeers returns a cluster of three peers in front of SRS.
func startCameraPeers(t *testing.T) []*peertest.Peer {
	t.Helper()

	programs, missing := realorigin.Find(t)
	srs := slices.IndexFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.SRS })
	if srs < 0 {
		t.Skip("this needs SRS:", missing)
	}

	origin := realorigin.Start(t, programs[srs], "listen {rtmp}; daemon off; pid {dir}/pid; srs_log_tank console; srs_log_level error;\n"+
		"http_api { enabled on; listen {api}; } vhost __defaultVhost__ { play { mw_latency 100; } }\n")
	cluster := peertest.Cluster{Config: fmt.Sprintf("channel-allow: 127.0.0.1\norigins: [{id: srs, rtmp: [%q], api: [%q]}]", origin.RTMP, origin.API)}

	return cluster.Found(t, make([]peertest.Options, 3))
}

// watchCameras starts viewers that never reconnect, and returns the time of the last picture of each.
func watchCameras(t *testing.T, p *peertest.Peer, count int) []atomic.Pointer[time.Time] {
	t.Helper()

	wall := make([]atomic.Pointer[time.Time], count)
	var viewers sync.WaitGroup
	t.Cleanup(viewers.Wait)
	for n := range wall {
		viewers.Go(func() {
			viewer, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: p.RTMP, App: "live"})
			if err == nil {
				err = viewer.Play(fmt.Sprint("cam", n))
			}

			for err == nil {
				var got mediatest.Tag
				got, err = viewer.NextTag()
				if got.Type == mediatest.TypeVideo && !got.Header() {
					wall[n].Store(new(time.Now()))
				}
			}
		})
	}

	for n := range wall {
		waittest.Eventually(t, fmt.Sprint("a picture of cam", n), func() bool { return wall[n].Load() != nil })
	}

	return wall
}
