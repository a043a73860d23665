//go:build full

package e2e

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

var audienceStreams = crowdSize(12, 100) // with two players each

func TestAudienceOutlivesAKilledOriginInTime(t *testing.T) {
	t.Parallel()
	heavy(t)
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV+srsLowLatency)
		s.addCameras(t, audienceStreams)
		s.addScreens(t, 2)
		affected := 2 * s.origins["origin-1"].publishers(t)
		s.origins["origin-1"].kill()
		losses, pause := s.playOn(t, "after the kill")
		requireTime(t, "pictures again", pause, groupFrames*frameTime+500*time.Millisecond)
		if affected == 0 || len(losses) > affected {
			t.Errorf("%d players lost frames, and %d used the dead origin", len(losses), affected)
		}
		s.awaitPublishers(t, audienceStreams, "origin-2")
		s.requireNoLoss(t, "later")
	})
}

func TestAudienceOutlivesOneOfTwoCopiesInTime(t *testing.T) {
	t.Parallel()
	heavy(t)
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, twoCopies, "-edge-merge", "0") // merging alone causes pauses of 80 to 120 ms
		s.addOrigins(t, start, 2, srsFLV+srsLowLatency)
		s.addCameras(t, audienceStreams)
		s.awaitCopies(t, "origin-1", "origin-2")
		s.addScreens(t, 2)
		sessions := must(t, s.peer, "session", "list")
		for id := range s.origins {
			if n := len(regexp.MustCompile(id+` +\w+ +false`).FindAllString(sessions, -1)); n < audienceStreams/3 {
				t.Errorf("%s has %d players; want about half of\n%s", id, n, sessions)
			}
		}
		s.requireNoLoss(t, "while the command ran") // its pauses must not count
		s.origins["origin-1"].kill()
		_, pause := s.playOn(t, "after the kill")
		alone := s.timeToStartPlayers(t, "origin-2")
		requireTime(t, "pictures again", pause-frameTime, alone+100*time.Millisecond) // beyond the usual interval

		s.addOrigins(t, start, 1, srsFLV+srsLowLatency)
		s.awaitCopies(t, "origin-2", "origin-3")
		s.requireNoLoss(t, "with new copies")
	})
}

// timeToStartPlayers returns how long an origin alone takes to start one RTMP player for each camera, all at once.
// No failover of as many players can be faster.
func (s *show) timeToStartPlayers(t *testing.T, id string) time.Duration {
	t.Helper()
	began := time.Now()

	var joining sync.WaitGroup
	for _, c := range s.cameras {
		joining.Go(func() {
			player, err := mediatest.Dial(t.Context(), live(s.origins[id].rtmp))
			if err == nil {
				t.Cleanup(player.Close)
				err = player.Play(c.name)
			}

			if err != nil {
				t.Errorf("play %s at %s: %v", c.name, id, err)
			}
		})
	}
	joining.Wait()

	return time.Since(began)
}

// awaitCopies waits until players can use both origins for every camera.
func (s *show) awaitCopies(t *testing.T, a, b string) {
	t.Helper()
	s.awaitPublishers(t, 2*len(s.cameras), a, b)
	waittest.Within(t, time.Minute, "all copies are live", func() bool {
		time.Sleep(50 * time.Millisecond) // long lists are costly
		return !bytes.Contains(get(t, "http://"+s.peer.System+"/api/v1/placements"), []byte(`"joining"`))
	})
	if shown := must(t, s.peer, "placement", "get", "live/cam0"); !strings.Contains(shown, a) || !strings.Contains(shown, b) {
		t.Errorf("placement get does not show %s and %s:\n%s", a, b, shown)
	}
}

func TestAudienceOutlivesADrainInTime(t *testing.T) {
	t.Parallel()
	heavy(t)
	eachStarter(t, func(t *testing.T, start srsStarter) {
		t.Helper()
		s := startShow(t, "")
		s.addOrigins(t, start, 2, srsFLV)
		s.addCameras(t, audienceStreams)
		s.addScreens(t, 2)
		for _, id := range []string{"origin-1", "origin-2"} { // half of the streams, then all
			requireTime(t, id+" is empty", s.drain(t, id), 10*time.Second)
			s.origins[id].upgrade()
			s.requireNoLoss(t, "after the drain")
			must(t, s.peer, "origin", "ready", id, "-wait")
		}
	})
}

func TestManyStreamsOutliveTheirOriginAndSpread(t *testing.T) {
	t.Parallel()
	heavy(t)
	streams := crowdSize(200, 1000)
	s := startShow(t, "")
	s.addOrigins(t, startImitation, 1, "")
	encoders := make([]*mediatest.Client, streams)
	for i := range encoders {
		c := startCamera(t, s.peer.RTMP, fmt.Sprint("cam", i), 0)
		go c.pause()
		encoders[i] = c.Client
	}
	s.addOrigins(t, startImitation, 2, "")
	pattern := mediatest.NewPattern("cam")
	pattern.Group = 1
	s.origins["origin-1"].kill()
	var second, third int
	waittest.Within(t, time.Minute, "all streams are published again", func() bool {
		picture := pattern.Next()
		for i, c := range encoders {
			if err := c.WriteTag(picture); err != nil {
				t.Fatalf("cam%d was disconnected: %v", i, err)
			}
		}
		time.Sleep(200 * time.Millisecond)
		second = s.origins["origin-2"].publishers(t)
		third = s.origins["origin-3"].publishers(t)
		return second+third == streams
	})
	if min(second, third) < streams*45/100 {
		t.Errorf("the origins got %d and %d streams; want about half each", second, third)
	}
}
