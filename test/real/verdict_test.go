//go:build full

package real

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// measure is something that a promise limits.
type measure string

const (
	noMedia  measure = "no media"
	cuts     measure = "cuts"
	lost     measure = "seconds lost or undecodable"
	repeated measure = "seconds repeated"
	rewinds  measure = "timestamps that go back"
	lostCues measure = "cue points lost"
	lostKLV  measure = "units of KLV lost or repeated"
	jumps    measure = "timestamps of pictures that jump"
	drift    measure = "seconds of drift"
	pause    measure = "seconds of pause"
	behind   measure = "seconds fallen behind"
	still    measure = "seconds of a still picture in Chromium"
	changes  measure = "changes of the playlist that RFC 8216 forbids"
	unserved measure = "listed segments that cannot be fetched"
)

// experience holds a viewer's figures. Those of picture and sound are the worse of the two.
type experience map[measure]float64

// fault is a broken promise.
type fault struct {
	*viewer

	measure    measure
	got, limit float64
	alone      float64 // the same figure at the origin alone
	ofOrigin   bool    // the origin alone explains it
	originLog  string  // of all origins behind the peers
}

func (f fault) String() string {
	if f.measure == noMedia {
		return fmt.Sprintf("%s: no picture or no sound (last error: %v)", f.viewer, f.lastError)
	}
	return fmt.Sprintf("%s: %.3g %s; at most %.3g promised", f.viewer, f.got, f.measure, f.limit)
}

// judges maps each kind and length of clip to its judge, because decoding a clip is costly.
var judges sync.Map

func (p *performance) judge() *judge.Judge { return judgeOf(p.t, p.encoder.clip) }

func judgeOf(t *testing.T, clip *clips.Clip) *judge.Judge {
	key := [2]any{clip.Kind, len(clip.Frames)}
	known, found := judges.Load(key)
	if !found {
		known, _ = judges.LoadOrStore(key, judge.New(t, clip))
	}
	return known.(*judge.Judge) //nolint:errcheck // stored above
}

// misreadPicture is what SRS logs when it cuts a viewer of HTTP-TS; see the conditions in docs/reference/promises.md.
const misreadPicture = "ts: on video : demux NALU : avc demux annexb"

// publishTimeout is what SRS logs when it gives up a silent encoder.
const publishTimeout = "rtmp: publish timeout"

// faults judges all viewers. A track that the origin alone does not serve is not missed.
func (p *performance) faults() (all []fault) {
	log := p.originLog()
	for _, by := range p.show.viewers() {
		control := p.controls[by]
		tracks := playedTracks(control.reports)
		alone := p.experienceAlone(control, tracks)
		aloneLimits := p.limits(control)
		if by == ts && alone[noMedia] > 0 && strings.Contains(log, misreadPicture) { // it has lost the whole show
			alone[lost] = p.ended.Sub(p.began).Seconds()
			alone[pause] = alone[lost]
		}

		for _, v := range p.viewers {
			if v.protocol != by {
				continue
			}
			got := p.experience(v, tracks)
			if p.rejoinsWithoutPicture(v) {
				got[pause] = p.experience(v, []track{soundOf})[pause]
			}
			if v.protocol == webRTC && slices.Contains(v.rows, ownPeerRow) && got[cuts] == 0 {
				p.countAsReconnect(got)
			}
			if by == ts && alone[cuts] > 0 { // promises.md excludes these cuts, which the origin alone has too
				got[cuts] = max(got[cuts]-float64(strings.Count(log, misreadPicture)), 0)
			}
			for m, limit := range p.afterOutage(p.limits(v), alone, log) {
				if got[m] <= limit {
					continue
				}
				// An origin alone cuts its viewers when the encoder leaves, and srsx promises more.
				explained := m != cuts && got[m]-limit <= originTolerance*(alone[m]-aloneLimits[m])
				all = append(all, fault{viewer: v, measure: m, got: got[m], limit: limit, alone: alone[m], ofOrigin: explained, originLog: log})
			}
		}
	}
	slices.SortFunc(all, func(a, b fault) int { return strings.Compare(a.String(), b.String()) })
	return all
}

// countAsReconnect is for a relayed WebRTC viewer whose peer was back before it gave up. A reconnect would have skipped
// the same media, up to the next key frame, and that counts as a pause.
func (p *performance) countAsReconnect(got experience) {
	skipped := min(got[lost], got[pause]+p.gop().Seconds())

	got[lost] -= skipped
	got[pause] = max(got[pause], skipped)
}

func (p *performance) originLog() string {
	files, _ := filepath.Glob(logOf(p.t, "origin*"))

	var all []byte
	for _, file := range files {
		text, _ := os.ReadFile(file)
		all = append(all, text...)
	}

	return string(all)
}

// experienceAlone judges a viewer of the origin alone. SRS cuts one of HTTP when the encoder leaves, and a gap between
// two connections counts as no loss. The viewer by RTMP stays, and shows what the origin has lost in that gap.
func (p *performance) experienceAlone(control *viewer, tracks []track) experience {
	alone := p.experience(control, tracks)

	stayed := p.controls[rtmp]
	if stayed != nil && alone[cuts] > 0 && (control.protocol == flv || control.protocol == ts) {
		alone[lost] = max(alone[lost], p.experience(stayed, tracks)[lost])
	}

	return alone
}

// rejoinsWithoutPicture is a condition of docs/reference/clients.md: in MPEG-TS, SRS and nginx write the parameter sets
// only with an IDR picture. The viewer of the origin alone does not show that, because it stays.
func (p *performance) rejoinsWithoutPicture(v *viewer) bool {
	isTS := v.protocol == hls || v.protocol == ts
	omitsSets := p.is(realorigin.SRS) || p.is(realorigin.Nginx)

	return isTS && omitsSets && p.hasOneIDR() && slices.Contains(v.rows, ownPeerRow)
}

// afterOutage adds what an outage has also cost the viewer of the origin alone. If that one has lost
// nothing, no viewer may, unless an origin's own timer has cut the encoder. Each SRS runs that at other moments.
func (p *performance) afterOutage(limits, alone experience, originLog string) experience {
	if !p.has(outage) {
		return limits
	}

	wasCut := alone[cuts] > 0 || len(p.control.cuts) > 0 || strings.Contains(originLog, publishTimeout)
	if wasCut || alone[lost] > 0 {
		limits[lost] += (2*p.downtime(p.legs()...) + p.gop()).Seconds()
		limits[lostCues] = limits[lost]
		limits[pause] += p.gop().Seconds()
	}

	if alone[cuts] > 0 {
		limits[rewinds] += alone[cuts]
		delete(limits, cuts)
		delete(limits, still)
	}

	return limits
}

// originTolerance allows for two runs of one origin, which never fail by exactly the same amount.
const originTolerance = 2

func (p *performance) limits(v *viewer) experience {
	promised := p.promises.to(v, p.show)
	e := experience{
		noMedia: 0, repeated: promised.repeated.Seconds(), rewinds: float64(promised.rewinds),
		lost: promised.loss.Seconds(), pause: promised.pause.Seconds(), behind: promised.pause.Seconds(),
		lostCues: promised.loss.Seconds(), // there is one in each second
	}
	if v.protocol == srt && p.dataTrack {
		e[lostKLV] = e[lostCues]
		e[jumps] = float64(len(v.rows))
	}
	if !promised.reconnects {
		e[cuts] = 0
		e[still] = e[pause] // the players in Chromium do not reconnect
	}
	if v.protocol == hls && !p.losesKeptSegments() {
		e[changes] = v.restartsOfOwnPeer()
		e[unserved] = p.segmentsInTransit()
	}
	if v.protocol != webRTC {
		e[drift] = judge.MaxDrift.Seconds()
	} else if p.renumbersRepeatedPackets() {
		delete(e, rewinds)
	}
	return e
}

// renumbersRepeatedPackets is a condition of docs/reference/promises.md. SRS closes each jump of more than 128
// sequence numbers (SrsRtcSeqJitter), also the jump back to a packet that it has asked for again.
func (s *show) renumbersRepeatedPackets() bool {
	return s.is(realorigin.SRS) && s.encoder == webRTC && s.downtime(encodersLine, originsLine) > 0
}

// losesKeptSegments is a condition of docs/reference/promises.md: an origin's segments are lost if the peer
// that has kept them ends too. A hot restart passes on none of a living origin, and MediaMTX drops its own with the encoder.
func (s *show) losesKeptSegments() bool {
	if s.is(realorigin.MediaMTX) && s.has(hotRestart) && s.has(encoderReturns) {
		return true
	}

	return s.losesOriginAtHotRestart() || (s.has(killPeer, stopPeer) && s.has(killOrigin, hangOrigin, restartOrigin, drain, move))
}

// losesOriginAtHotRestart reports whether an origin fails before the new process has fetched its segments again.
func (s *show) losesOriginAtHotRestart() bool {
	const reloadTime = 2 * time.Second // of a playlist

	sinceRestart := reloadTime
	for _, e := range s.events {
		sinceRestart += e.after

		switch {
		case e.action == hotRestart:
			sinceRestart = 0
		case sinceRestart < reloadTime && slices.Contains([]action{killOrigin, hangOrigin, restartOrigin}, e.action):
			return true
		}
	}

	return false
}

// restartsOfOwnPeer is another: links change after a restart. A viewer sees that only if it has sent no request
// meanwhile. Otherwise it reconnects, and its playlists are not compared.
func (v *viewer) restartsOfOwnPeer() (count float64) {
	for _, row := range v.rows {
		if row == ownPeerRow {
			count++
		}
	}

	return count
}

// segmentsInTransit is another: an origin may fail between its playlist and the download of the newest segment.
func (s *show) segmentsInTransit() (count float64) {
	for _, e := range s.events {
		if e.action == killOrigin || e.action == hangOrigin || e.action == restartOrigin {
			count++
		}
	}

	return count
}

// watchAll has the judge report on every recording.
func (p *performance) watchAll() {
	for _, cut := range p.encoder.cuts {
		p.note("encoder: %v", cut)
	}
	for _, cut := range p.control.cuts {
		p.note("encoder of the origin alone: %v", cut)
	}
	viewers := p.allViewers()
	slices.SortFunc(viewers, func(a, b *viewer) int { return strings.Compare(a.String(), b.String()) })
	for _, v := range viewers {
		p.watch(v)
	}
	if !slices.ContainsFunc(viewers, func(v *viewer) bool { return v.place == atOrigin && len(playedTracks(v.reports)) > 0 }) {
		p.t.Error("nothing plays at the origin alone, so this show proves nothing")
	}
}

// watch also keeps the recordings for go test -artifacts.
func (p *performance) watch(v *viewer) {
	for i, c := range v.connections {
		name := fmt.Sprintf("%s-%d", strings.ReplaceAll(v.String(), " ", "-"), i+1)
		p.keep(name, c.recording.Bytes())

		report := p.judge().Watch(p.t, c.recording)
		v.reports = append(v.reports, report)
		line := fmt.Sprintf("%s: %s", v, report)
		if c.cut != nil {
			line += fmt.Sprintf("; %v", c.cut)
		}
		p.note("%s", line)

		for _, text := range slices.Concat(c.recording.Playlists.Changes(), c.recording.Playlists.Missing()) {
			p.note("%s: %s", v, text)
		}
	}

	if v.screen != nil {
		p.note("%s in Chromium: still for %.2f s %s", v, p.stillTime(v.screen).Seconds(), v.screen.last.Error)
	}
}

// track selects the picture or the sound of a report.
type track func(judge.Report) judge.Track

func soundOf(r judge.Report) judge.Track { return r.Sound }

func playedTracks(reports []judge.Report) (played []track) {
	for _, of := range []track{
		func(r judge.Report) judge.Track { return r.Picture },
		soundOf,
	} {
		if slices.ContainsFunc(reports, func(r judge.Report) bool { return of(r).Played > 0 }) {
			played = append(played, of)
		}
	}
	return played
}

func (p *performance) experience(v *viewer, tracks []track) experience {
	reports := v.reports
	if len(tracks) == 0 {
		tracks = playedTracks(reports)
	}
	if len(tracks) == 0 {
		return experience{noMedia: 1}
	}
	e := make(experience)
	for _, of := range tracks {
		for m, value := range p.trackExperience(reports, of) {
			e[m] = max(e[m], value)
		}
	}
	if v.screen != nil {
		e[still] = p.stillTime(v.screen).Seconds()
	}
	for i, r := range reports {
		e[changes] += float64(len(v.connections[i].recording.Playlists.Changes()))
		e[unserved] += float64(len(v.connections[i].recording.Playlists.Missing()))
		if p.show.encoder == rtmp && !p.is(realorigin.MediaMTX) { // it drops cue points, and no origin makes them from SCTE-35
			e[lostCues] += float64(r.LostData)
		}
		e[lostKLV] += float64(r.LostKLV)
		e[jumps] += float64(r.Picture.Jumps)
		if v.protocol == srt && p.is(realorigin.SRS) { // MediaMTX drops SCTE-35
			e[lostCues] += float64(r.LostSCTE35)
		}
		e[drift] = max(e[drift], r.Drift.Seconds())
		if v.connections[i].cut != nil && r.Picture.Played+r.Sound.Played > 0 {
			e[cuts]++
		}
	}
	return e
}

// originJitter allows for SRS, which at times sets the timestamp of sound back by about one frame,
// also without srsx. That is too rare for the run at the origin alone to show it.
const originJitter = 30 * time.Millisecond

// trackExperience counts the time between two connections as a pause, and not as a loss.
func (p *performance) trackExperience(reports []judge.Report, of track) experience {
	e := make(experience)
	var longest time.Duration
	last := p.began
	played := false
	for _, r := range reports {
		t := of(r)
		if t.Played == 0 {
			continue
		}
		e[lost] += (t.Lost + t.Undecodable).Seconds()
		e[behind] = max(e[behind], (t.Last.Sub(t.First) - t.Played - t.Lost - t.Undecodable).Seconds())
		e[repeated] += t.Repeated.Seconds()
		if t.Back > originJitter {
			e[rewinds] += float64(t.Rewinds)
		}
		longest = max(longest, t.First.Sub(last), t.Pause)
		last = t.Last
		played = true
	}
	if !played {
		return experience{noMedia: 1}
	}
	e[pause] = max(longest, p.ended.Sub(last)).Seconds()
	return e
}
