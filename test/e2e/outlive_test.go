//go:build full

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestStreamOutlivesAHang(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV)
		s.addCameras(t, 2)
		s.addScreens(t, 4)
		hung := s.originOfFirst(t)
		s.origins[hung].hang()
		s.playOn(t, "during the hang")
		s.origins[hung].resume()
		s.awaitPublishers(t, 0, hung) // one writer
		s.requireNoLoss(t, "after the hang")
	})
}

func TestStreamOutlivesRestartsOfItsOnlyOrigin(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 1, srsFLV)
		s.addCameras(t, 2)
		s.addScreens(t, 4)
		s.origins["origin-1"].restart()
		s.playOn(t, "after SIGKILL")
		s.origins["origin-1"].upgrade()
		s.playOn(t, "after SIGTERM")

		must(t, s.peer, "origin", "drain", "origin-1")
		s.requireNoLoss(t, "in a drain without another origin")
		began := time.Now()
		s.origins["origin-1"].kill()
		for _, c := range s.cameras {
			waittest.Within(t, time.Minute, c.name+" ends", func() bool { return c.ended.Load() != nil })
			if status := (*mediatest.StatusError)(nil); !errors.As(*c.ended.Load(), &status) {
				t.Errorf("%s ended with %v; want a status", c.name, *c.ended.Load())
			}
		}
		if took := time.Since(began); took < 4*time.Second {
			t.Errorf("the encoders ended after %v; want the 5s of -place-timeout", took)
		}
		s.awaitEnd(t)
	})
}

// awaitEnd waits until every screen has been told of the end.
func (s *show) awaitEnd(t *testing.T) {
	t.Helper()
	for _, screen := range s.screens {
		waittest.Within(t, time.Minute, screen.label+" ends", func() bool { return screen.state().ended != nil })
	}
}

func TestStreamOutlivesOriginsWithoutGOPCache(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV+srsNoGOPCache)
		s.addCameras(t, 2)
		s.addScreens(t, 4)
		s.moveThenKill(t)
	})
}

// moveThenKill moves the first camera to another origin, which then dies.
func (s *show) moveThenKill(t *testing.T) {
	t.Helper()
	from := s.originOfFirst(t)
	before := s.origins[from].publishers(t)
	must(t, s.peer, "placement", "move", "live/cam0", "-to", otherOrigin(from))
	s.awaitPublishers(t, before-1, from)
	s.requireNoLoss(t, "after the move")
	s.origins[otherOrigin(from)].kill()
	s.playOn(t, "after the kill")
}

func TestStreamOutlivesTheOriginsOfAnEdge(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		edge := peertest.Start(t, peertest.Options{Node: "edge", Config: showOrigins, Flags: []string{"-role", "both"}})
		s := newShow(edge, edge)
		s.addOrigins(t, start, 2, srsFLV)
		s.addCameras(t, 2)
		s.addScreens(t, 2)
		s.moveThenKill(t)
	})
}

func TestStreamOutlivesItsOriginWithItsCommandsAndHeaders(t *testing.T) {
	t.Parallel()
	peer := peertest.Start(t, peertest.Options{})
	first := origintest.Start(t, origintest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 1)
	c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: peer.RTMP, App: "live?a=1", Connect: amf0.Object{{Key: "capsEx", Value: 3.0}}})
	if err == nil {
		err = c.Publish("cam?token=t0p")
	}
	if err != nil {
		t.Fatal(err)
	}
	video := func(data string) mediatest.Tag { return mediatest.Tag{Type: mediatest.TypeVideo, Data: []byte(data)} }
	audio := func(data string) mediatest.Tag { return mediatest.Tag{Type: mediatest.TypeAudio, Data: []byte(data)} }
	stale := []mediatest.Tag{mediatest.NewPattern("stale").Head()[0], video("\x90hvc1 stale")}
	headers := []mediatest.Tag{
		mediatest.NewPattern("cam").Head()[0], video("\x90hvc1 track 0"), video("\x96\x00avc1\x01 track 1"),
		audio("\x90Opus track 0"), audio("\x95\x00mp4a\x01 track 1"),
	}
	key := video("\x93hvc1 key")
	inter := video("\xa3hvc1 inter")
	next := origintest.Start(t, origintest.Config{Register: peer.Register()})
	peer.AwaitOrigins(t, 2)
	received := watchRTMP(t, &peertest.Peer{Ports: &peertest.Ports{RTMP: next.RTMP()}}, "cam")
	for _, tag := range slices.Concat(stale, headers) {
		err = c.WriteTag(tag)
		if err != nil {
			t.Fatal(err)
		}
	}
	go func() {
		for n := uint32(0); ; n++ {
			tag := inter
			if n%10 == 0 {
				tag = key
			}
			tag.Timestamp = 40 * n
			if c.WriteTag(tag) != nil {
				return
			}
			time.Sleep(frameTime)
		}
	}()
	first.Kill()
	defer time.AfterFunc(time.Minute, next.Kill).Stop() // ends the reads below

	isFrame := func(tag mediatest.Tag) bool {
		return bytes.Equal(tag.Data, key.Data) || bytes.Equal(tag.Data, inter.Data)
	}
	for tag := (mediatest.Tag{}); !isFrame(tag); {
		tag, err = received()
		if err != nil || bytes.Contains(tag.Data, []byte("stale")) {
			t.Fatalf("the next origin got %q, %v before the first frame", tag.Data, err)
		}
		headers = slices.DeleteFunc(headers, func(h mediatest.Tag) bool { return bytes.Equal(h.Data, tag.Data) })
	}
	for _, h := range headers {
		t.Errorf("the next origin did not get %q", h.Data)
	}
	want := first.Seen("publish")[0]
	got := next.Seen("publish")[0]
	if got.Name != want.Name || !reflect.DeepEqual(got.Connect, want.Connect) {
		t.Errorf("the next origin saw %+v; want %+v", got, want)
	}
}

func TestRefusedPublisherIsNotCarriedAround(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]origintest.Script{
		"by a status": {RefusePublish: &origintest.Status{Code: "NetStream.Publish.Denied"}},
		"by closing":  {DieAt: origintest.AtStart}, // as SRS does when on_publish refuses
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startShow(t, "")
			s.addOrigins(t, startImitation, 1, "")
			s.addCameras(t, 1)
			s.addScreens(t, 2)
			a := origintest.Start(t, origintest.Config{Register: s.peer.Register(), Script: refusal})
			b := origintest.Start(t, origintest.Config{Register: s.peer.Register(), Script: refusal})
			s.peer.AwaitOrigins(t, 3)
			asked := func() int { return len(a.Seen("publish")) + len(b.Seen("publish")) }
			if err := publishOnce(t, live(s.peer.RTMP), "new"); err == nil || asked() != 1 {
				t.Fatalf("a new publisher got %v after %d attempts; want one refusal", err, asked())
			}

			s.peer.CLI(t, "placement", "move", "live/cam0", "-to", a.Server())
			waittest.Within(t, time.Minute, "the move is tried", func() bool { return asked() > 1 })
			s.requireNoLoss(t, "after a refused move")

			// If the checks notice the crash before the connection ends, the same origin is asked up to four times.
			beforeAtA := len(a.Seen("publish"))
			beforeAtB := len(b.Seen("publish"))
			s.origins["origin-1"].kill()
			waittest.Within(t, time.Minute, "the encoder is refused", func() bool { return s.cameras[0].ended.Load() != nil })

			atA := len(a.Seen("publish")) - beforeAtA
			atB := len(b.Seen("publish")) - beforeAtB
			if min(atA, atB) > 0 || atA+atB < 1 || atA+atB > 4 {
				t.Errorf("%d and %d attempts after the kill; want 1 to 4, all at one origin", atA, atB)
			}
		})
	}
}

func TestOriginsOwnStreamsAreFoundInTime(t *testing.T) {
	t.Parallel()
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV)
		for i := range 12 { // more than one page of SRS's default
			s.cameras = append(s.cameras, startCamera(t, s.origins["origin-2"].rtmp, fmt.Sprint("cam", i), 0))
		}
		began := time.Now()
		waittest.Within(t, time.Minute, "the streams are found", func() bool { return len(s.peer.Placements(t)) == len(s.cameras) })
		requireTime(t, "found", time.Since(began), 3*time.Second)
		s.addScreens(t, 2)
		must(t, s.peer, "origin", "drain", "origin-2")
		s.requireNoLoss(t, "in a drain that cannot move them")
	})
}
