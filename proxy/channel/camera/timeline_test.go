package camera

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestSoundAndPictureStayTogetherForADay(t *testing.T) {
	const frame, day = 100 * time.Millisecond, 24 * time.Hour

	for name, c := range map[string]struct {
		speed float64       // of the sound's clock
		jump  time.Duration // of that clock at noon
	}{
		"fast": {1.001, 0}, "slow": {0.999, 0}, "set back": {1, -time.Hour}, "set ahead": {1, time.Hour}, "skips": {1, 1500 * time.Millisecond},
	} {
		line := timeline{video: clock{rate: 90_000}, audio: clock{rate: 8000}}
		random := rand.New(rand.NewPCG(1, 2))
		last := make(map[*clock]time.Duration)
		arrive := func(track *clock, seconds float64, now time.Time) time.Duration {
			at := line.timeOf(track, uint32(int64(seconds*float64(track.rate))+4e9), now)
			line.observe(track, at, now)
			isPicture := track == &line.video && last[track] > 0 // sound that is set back is dropped
			if step := at - last[track]; step > 3*time.Second || (isPicture && (step-frame).Abs() > frame/2) {
				t.Fatalf("%s: a track steps from %s to %s", name, last[track], at)
			}

			last[track] = at
			return at
		}

		for at := time.Duration(0); at < day; at += frame {
			stall := max(3*time.Second-(at+time.Minute)%time.Hour, 0) // of the network
			now := time.Unix(1e9, 0).Add(at + stall + time.Duration(random.Int64N(int64(frame/2))))
			soundAt := at
			if at >= day/2 {
				soundAt += c.jump
			}

			apart := arrive(&line.video, at.Seconds(), now) - arrive(&line.audio, soundAt.Seconds()*c.speed, now)
			if apart.Abs() > 60*time.Millisecond && at%(day/2) > 3*syncWindow {
				t.Fatalf("%s: after %s, the tracks are %s apart", name, at, apart)
			}
		}
	}
}
