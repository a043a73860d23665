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

func TestPicturesGoByTheirClockAgainAfterAStall(t *testing.T) {
	const frame = 40 * time.Millisecond

	for name, order := range map[string][]int{"in order": {0, 1, 2}, "B-frames": {2, 0, 1}} {
		line := timeline{video: clock{rate: 1000}}
		var offset time.Duration

		for n := range 300 {
			sent := time.Duration(n) * frame
			stamp := time.Duration(n/3*3+order[n%3]) * frame
			if n >= 50 && n < 60 {
				sent = 60 * frame
				stamp = sent + time.Duration(n-60)*time.Millisecond
			}

			jitter := time.Duration(n%4) * 9 * time.Millisecond
			at := line.timeOf(&line.video, millis(stamp), time.Unix(1e9, 0).Add(sent+jitter))
			if n > 150 && at-stamp != offset {
				t.Fatalf("%s: picture %d is %s off its timestamp", name, n, at-stamp-offset)
			}
			offset = at - stamp
		}
	}
}

func TestSoundReturnsWhenItsRateIsRightAgain(t *testing.T) {
	var s Source
	out := &s.out
	out.video.rate = 10
	sound := newG711(out, "PCMA")
	stamp := uint32(0)

	for n := range 400 {
		out.now = time.Unix(1e9, 0).Add(time.Duration(n) * time.Second / 10)
		out.queue = nil
		out.observe(&out.video, out.timeOf(&out.video, uint32(n), out.now), out.now)

		samples := g711Rate / 10
		if n < 200 {
			samples *= 2
		}
		sound.read(packet{stamp: stamp, payload: make([]byte, samples)})
		stamp += uint32(samples)

		isLeftOut := s.LeftOut() == errSoundClock
		hasSound := len(out.queue) > 0
		if (n > 50 && n < 200 && (hasSound || !isLeftOut)) || (n > 310 && (!hasSound || isLeftOut)) {
			t.Fatalf("picture %d has sound: %t; left out: %t", n, hasSound, isLeftOut)
		}
		if apart := out.soundEnd - out.video.position(); n > 310 && apart.Abs() > minSkew {
			t.Fatalf("at picture %d, the tracks are %s apart", n, apart)
		}
	}
}
