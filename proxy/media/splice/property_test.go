//go:build full

package splice

import (
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	seeds     = 400
	showStart = 1000 // ms; a player connects then
)

// dice draws a case from a seed.
type dice struct{ *rand.Rand }

func oneOf[T any](d dice, values ...T) T { return values[d.IntN(len(values))] }

func (d dice) show() show {
	s := show{
		picture:    oneOf(d, changing, changing, looping, looping, alternating, absent),
		sound:      oneOf(d, changing, changing, changing, looping, constant, absent),
		gop:        oneOf(d, 1000, 2000, 2000, 4000),
		soundAhead: oneOf(d, 0, 0, 60, -60),
		unmarked:   d.IntN(4) == 0,
		ts:         d.IntN(3) == 0,
	}
	if s.picture == absent {
		s.sound = changing
	}
	s.cues = !s.ts
	return s
}

func (d dice) origin() origin {
	return origin{lag: oneOf(d, 0, 5, d.IntN(100), d.IntN(600)), batch: oneOf(d, 1, 350), cache: d.IntN(2) == 0}
}

// isAmbiguous reports whether nothing in a show tells its GOPs apart.
func (s show) isAmbiguous() bool { return s.picture != changing && s.sound != changing }

// forSeeds runs a property, and stops at the first seed that breaks it.
func forSeeds(t *testing.T, property func(dice) any) {
	t.Helper()
	for seed := range uint64(seeds) {
		drawn := property(dice{rand.New(rand.NewPCG(seed, 0))})
		if t.Failed() {
			t.Fatalf("seed %d: %+v", seed, drawn)
		}
	}
}

func TestAnyPlannedMoveIsSeamless(t *testing.T) {
	forSeeds(t, func(d dice) any {
		s := d.show()
		a := d.origin()
		b := d.origin()
		connect := showStart + s.gop + d.IntN(3*s.gop)
		b.from = oneOf(d, 0, connect-connect%s.gop, connect-connect%s.gop+s.gop, connect+d.IntN(500))
		end := connect + 2*s.gop + 4000
		next := b.feed(t, s, connect, end+maxSkew)
		var p player
		p.move(a.feed(t, s, showStart, end), next, oneOf(d, 0, d.IntN(400)))

		// SRS loses as much time as the sound is ahead, when it keeps a new clock from going below zero.
		p.wantSteps(t, Video, pictureTime+60)
		p.wantSteps(t, Audio, soundTime+60)
		p.wantDecodable(t)
		p.wantSync(t)
		isLevel := max(a.lag+a.batch-b.lag, b.lag+b.batch-a.lag) < s.gop/4
		isTimed := isLevel && !b.cache // the time of arrival tells the GOP
		if !s.isAmbiguous() || isTimed {
			p.wantEachOnce(t, next, Video, Audio, Data)
		}
		limit := max(b.lag-a.lag, maxPause) + a.batch + b.batch + 2*pictureTime
		if pause := p.longestPause(); pause > limit {
			t.Errorf("the player waits %d ms; want at most %d", pause, limit)
		}
		if !p.line.Settled() {
			t.Error("the switch does not end")
		}
		return []any{s, a, b, connect}
	})
}

func TestAnyCrashLosesOnlyWhatNoOriginSent(t *testing.T) {
	forSeeds(t, func(d dice) any {
		s := d.show()
		a := d.origin()
		b := d.origin()
		crash := showStart + 2*s.gop + d.IntN(2*s.gop)
		connect := crash + oneOf(d, 0, d.IntN(300), d.IntN(3000))
		b.from = oneOf(d, 0, crash+d.IntN(300)) // it had the show already, or the encoder follows
		old := a.feed(t, s, showStart, crash)
		next := b.feed(t, s, connect, connect+2*s.gop+2*maxSkew)
		var p player
		p.note(old...)
		p.switchTo(next, connect)

		p.wantSteps(t, Video, int32(2*s.gop+500))
		p.wantSteps(t, Audio, int32(soundTime+250))
		p.wantDecodable(t)
		p.wantSync(t)
		if !s.isAmbiguous() {
			p.wantNoRepeat(t, s)
			p.wantAllNew(t, s, old, next)
		}
		if !p.line.Settled() {
			t.Error("the switch does not end")
		}
		return []any{s, a, b, crash, connect}
	})
}

// wantNoRepeat checks the tracks in which a viewer could notice a repeat.
func (p *player) wantNoRepeat(tb testing.TB, s show) {
	tb.Helper()
	for typ, c := range map[uint8]content{Video: s.picture, Audio: s.sound, Data: changing} {
		p.steps(typ, func(before, a arrival) {
			if c == changing && a.frame.number <= before.frame.number {
				tb.Errorf("type %d: frame %d follows %d", typ, a.frame.number, before.frame.number)
			}
		})
	}
}

// wantAllNew requires the new sound and cue points of a feed, and its pictures from a new key frame on.
func (p *player) wantAllNew(tb testing.TB, s show, old, next []arrival) {
	tb.Helper()
	got := make(map[frame]bool)
	for _, a := range p.got {
		got[a.frame] = true
	}
	for typ, c := range map[uint8]content{Video: s.picture, Audio: s.sound, Data: changing} {
		had := track(old, typ)
		if c != changing || len(had) == 0 {
			continue
		}
		want := slices.DeleteFunc(track(next, typ), func(a arrival) bool { return a.frame.number <= had[len(had)-1].frame.number })
		if typ == Video {
			want = want[slices.IndexFunc(want, func(a arrival) bool { return a.frame.key }):]
		}
		if typ == Data && s.picture != changing { // only the first sound shows that such a GOP is new
			firstSound := track(next, Audio)[0].frame
			want = slices.DeleteFunc(want, func(a arrival) bool { return a.frame.sent <= firstSound.sent })
		}
		for _, a := range want {
			if !got[a.frame] {
				tb.Errorf("type %d: frame %d is lost", typ, a.frame.number)
			}
		}
	}
}
