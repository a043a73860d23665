//go:build full

package judge_test

import (
	"slices"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/mediatest"
)

// part is a piece of a clip in a recording.
type part struct {
	clip       *clips.Clip
	from, to   time.Duration // in the clip
	at         time.Duration // its first timestamp, and when it arrives
	soundDelay time.Duration
}

func recordParts(start time.Time, parts []part) *judge.Recording {
	r := &judge.Recording{}
	r.Add(mediatest.FLVHeader(), start)
	for _, p := range parts {
		tagger := clips.Tagger{Kind: p.clip.Kind}
		for _, f := range p.clip.Frames {
			if f.DTS < p.from || f.DTS >= p.to {
				continue
			}
			shift := p.at - p.from
			arrived := start.Add(f.DTS + shift)
			if f.Track == clips.Sound {
				shift += p.soundDelay
			}
			f.DTS += shift
			f.PTS += shift
			for _, tag := range tagger.Tags(f) {
				r.Add(mediatest.AppendTag(nil, tag), arrived)
			}
		}
	}
	return r
}

func TestMixFindsTheFaultsOfEachSwitch(t *testing.T) {
	t.Parallel()
	const s = time.Second
	plain := clips.Make(t, clips.Plain(), 8*s)
	backup := clips.Make(t, clips.Backup(), 8*s)
	start := time.Now()
	log := judge.NewMix(t, plain, backup).Watch(t, recordParts(start, []part{
		{clip: plain, to: s},
		{clip: backup, to: 2 * s, at: s},
		{clip: backup, to: 2 * s, at: 3 * s},
		{clip: plain, to: 2 * s, at: 7 * s, soundDelay: s / 5},
		{clip: plain, from: 3 * s, to: 5 * s, at: 10 * s},
	}))
	between := func(from, to time.Duration) judge.Period { return log.Between(start.Add(from), start.Add(to)) }

	clean := between(0, 3*s)
	isFlawless := clean.Damaged == 0 && clean.Repeat+clean.Rewind == 0 && max(clean.Pause, clean.Gap, clean.Drift) < s/20
	if !isFlawless || !slices.Equal(clean.Clips, []string{"plain", "backup"}) {
		t.Errorf("a clean switch: %s", clean)
	}
	if p := between(3*s, 5*s); p.Repeat < s {
		t.Errorf("a GOP that comes twice: %s", p)
	}
	if p := between(5*s, 9*s); p.Pause < 2*s || p.Gap < 2*s || (p.Drift-s/5).Abs() > s/100 {
		t.Errorf("a pause, and then late sound: %s", p)
	}
	if p := between(9*s, 12*s); p.Damaged < 20 || p.Gap < 2*s {
		t.Errorf("a switch in the middle of a GOP: %s", p)
	}
	if p := between(11*s, 15*s); p.Pause < 3*s {
		t.Errorf("an end without frames: %s", p)
	}
}
