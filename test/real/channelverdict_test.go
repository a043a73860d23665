//go:build full

package real

import (
	"fmt"
	"slices"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// finish ends a channel show, and fails for each broken promise.
func (b *channelShow) finish() {
	b.requireSecretIsHidden()
	b.linger(0)
	b.pass(time.Second) // a decoder holds back the last pictures
	b.stopClients()
	logs := make(map[*watcher]*judge.Log)
	for _, w := range b.allWatchers() {
		logs[w] = w.watch(b.t)
	}
	for _, a := range b.acts {
		b.note("%s %s (%v promised)", a.from.Format("15:04:05.000"), a.mishap, a.pause)
		for _, w := range b.allWatchers() {
			b.judgeAct(a, w.name, logs[w], b.pauseLimit(a, w))
			b.requireConnection(a, w)
		}
		b.requireNoUnpublish(a)
	}

	b.judgeInspections()
}

// judgeInspections requires that no verdict blames a leg without a fault. The channel's own encoder is a peer,
// which pauses with its inputs. No promised pause is long enough to be lasting damage.
func (b *channelShow) judgeInspections() {
	if !slices.ContainsFunc(b.inspections, func(i inspection) bool { return i.Code == "ok" }) && !*isBusy {
		b.broken("the verdict was never ok")
	}

	for _, i := range slices.CompactFunc(b.inspections, func(a, b inspection) bool { return a.Code == b.Code }) {
		b.note("%s verdict: %s: %s", i.at.Format(time.TimeOnly), i.Code, i.Summary)

		hasLostOrigin := slices.ContainsFunc(b.acts, func(a act) bool { return a.mishap == channelOriginKilled && a.from.Before(i.at) })
		isWrong := i.Code == "viewers-slow" || i.Code == "encoder-network" || (i.Code == "origin-slow" && !hasLostOrigin)
		if isWrong && !*isBusy {
			b.broken("WRONG VERDICT: %s blames a leg that had no fault", i.Code)
		}
	}
}

// pauseLimit adds to the promised pause what a protocol needs without any event.
func (b *channelShow) pauseLimit(a act, w *watcher) time.Duration {
	if b.plan.origin.Kind == realorigin.MediaMTX && a.publishesAgain() && w != b.restream {
		a.pause += mediaMTXStart
	}
	switch {
	case w == b.restream && mayCutOutput(a):
		return a.to.Sub(a.from)
	case w.viewer.protocol == hls: // the segment of the event can have two GOPs
		return a.pause + 2*channelGOP + reloadInterval
	default:
		return a.pause
	}
}

// damageLimit is in frames. The next origin starts within a GOP, and a peer passes its MPEG-TS on unchanged.
func damageLimit(a act, viewer string) int {
	if a.mishap == channelOriginKilled && (viewer == string(hls) || viewer == string(srt)) {
		return int(channelGOP/clips.PictureTime) - 1
	}

	return 0
}

func mayCutOutput(a act) bool { return a.changesPeer() || a.mishap == outputKilled }

func (b *channelShow) broken(format string, args ...any) {
	b.note("    BROKEN PROMISE: %s", fmt.Sprintf(format, args...))
	b.t.Fail()
}

func (b *channelShow) judgeAct(a act, viewer string, log *judge.Log, longestPause time.Duration) {
	p := log.Between(a.from, a.to)
	b.note("    %s: %s", viewer, p)
	if p.Gap > longestPause {
		b.broken("%s: more than %v of media are lost", viewer, longestPause)
	}
	if p.Pause > longestPause && !*isBusy {
		b.broken("%s: a pause of more than %v", viewer, longestPause)
	}
	if !slices.Contains(p.Clips, a.clip) {
		b.broken("%s: the clip %s does not come", viewer, a.clip)
	}
	if p.Damaged > damageLimit(a, viewer) {
		b.broken("%s: frames are damaged", viewer)
	}
	startsAgain := a.mishap == runnerKilled && viewer == string(srt) // a peer does not rewrite MPEG-TS
	if p.Rewind > originJitter && !startsAgain {
		b.broken("%s: timestamps go back", viewer)
	}
	if p.Drift > judge.MaxDrift {
		b.broken("%s: picture and sound are apart", viewer)
	}
	if p.Repeat > 0 && a.clip != slateClip && !slices.Contains(p.Clips, slateClip) {
		b.broken("%s: frames come twice", viewer)
	}
}

func (b *channelShow) requireConnection(a act, w *watcher) {
	if w == b.restream && mayCutOutput(a) {
		return
	}
	for _, c := range w.cuts {
		if c.at.After(a.from) && c.at.Before(a.to) {
			b.broken("%s: cut at %s: %v", w.name, c.at.Format("15:04:05.000"), c.reason)
		}
	}
}

func (b *channelShow) requireNoUnpublish(a act) {
	b.mu.Lock()
	defer b.mu.Unlock()
	during := slices.ContainsFunc(b.unpublished, func(at time.Time) bool { return at.After(a.from) && at.Before(a.to) })
	if during && !a.changesPeer() {
		b.broken("the origin reports that the channel was unpublished")
	}
}
