package quality

import (
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
)

const (
	ms      = time.Millisecond
	faultAt = 20 * time.Second
)

// scene describes a source by functions of the time since its start.
type scene struct {
	// The time from a frame's timestamp to the next one; nil: there is no such track.
	video, audio func(stamp time.Duration) time.Duration
	// arrival is when a frame comes; nil: at its timestamp. It must not decrease.
	arrival func(stamp time.Duration) time.Duration
	// reading changes what a good TCP link reports.
	reading   func(at time.Duration, r *SourceReading)
	encrypted bool
}

func every(d time.Duration) func(time.Duration) time.Duration {
	return func(time.Duration) time.Duration { return d }
}

// camera has pictures and sound.
func camera() scene { return scene{video: every(40 * ms), audio: every(23 * ms)} }

func (s scene) arriving(arrival func(time.Duration) time.Duration) scene {
	s.arrival = arrival
	return s
}

// during changes the readings from the time of the fault.
func (s scene) during(change func(at time.Duration, r *SourceReading)) scene {
	s.reading = func(at time.Duration, r *SourceReading) {
		if at > faultAt {
			change(at-faultAt, r)
		}
	}
	return s
}

// freezes holds the frames back for a part of each period, from the time of the fault.
func freezes(length, period time.Duration) func(time.Duration) time.Duration {
	return func(stamp time.Duration) time.Duration {
		if into := (stamp - faultAt) % period; stamp >= faultAt && into < length {
			return stamp - into + length
		}
		return stamp
	}
}

func slowed(speed float64) func(time.Duration) time.Duration {
	return func(stamp time.Duration) time.Duration {
		return min(stamp, faultAt) + time.Duration(float64(max(stamp-faultAt, 0))/speed)
	}
}

// skips leaves 2.5 s of every 5 without a frame, from a time.
func skips(step, from time.Duration) func(time.Duration) time.Duration {
	return func(stamp time.Duration) time.Duration {
		if stamp >= from && stamp%(5*time.Second) < step {
			return 2500 * ms
		}
		return step
	}
}

func bursts(period time.Duration) func(time.Duration) time.Duration {
	return func(stamp time.Duration) time.Duration { return (stamp + period - 1).Truncate(period) }
}

// play runs a scene through a real meter and a status, with the first reading at phase. It calls each with
// the status after every reading.
func (s scene) play(length, phase time.Duration, each func(at time.Duration, st *status)) {
	entry := &sessions.Entry{}
	entry.SetOrigin(lb.Origin{ID: "origin1"})
	var m meter.Publisher
	src := &source{entry: entry}
	history := &ring[step]{}
	if s.arrival == nil {
		s.arrival = func(stamp time.Duration) time.Duration { return stamp }
	}
	start := time.Unix(1e9, 0)
	steps := [2]func(time.Duration) time.Duration{meter.Video: s.video, meter.Audio: s.audio}
	var stamps [2]time.Duration
	var st status
	var encoder meter.Link
	for at := phase; at < length; at += time.Second {
		for {
			track := meter.Video
			if s.video == nil || (s.audio != nil && stamps[meter.Audio] < stamps[meter.Video]) {
				track = meter.Audio
			}
			arrival := s.arrival(stamps[track])
			if arrival > at {
				break
			}
			if s.encrypted {
				m.Packet(start.Add(arrival), 1000)
			} else {
				m.Frame(start.Add(arrival), track, uint32(stamps[track].Milliseconds()), 1000)
			}
			encoder.Packets++
			stamps[track] += steps[track](stamps[track])
		}
		r := SourceReading{Elapsed: time.Second, Flow: m.Take(start.Add(at)), Encoder: encoder}
		r.Encoder.RoundTrip = 12 * ms
		if max(r.Flow.Silence, r.Flow.Gap) > time.Second { // a keepalive probe was answered
			r.Encoder.Replies++
		}
		if s.reading != nil {
			s.reading(at, &r)
		}
		encoder = meter.Link{Packets: r.Encoder.Packets, Lost: r.Encoder.Lost, Replies: r.Encoder.Replies}
		src.add(&r)
		src.record(history.at(start.Add(at)))
		st.update(src.judge("peer1", lastMinute(history, start.Add(at))), start.Add(at))
		each(at, &st)
	}
}

var phases = []time.Duration{10 * ms, 260 * ms, 490 * ms, 510 * ms, 760 * ms, 990 * ms}

func TestEachCauseIsNamedInTenSecondsAndStays(t *testing.T) {
	frozen := camera().arriving(freezes(2500*ms, 5*time.Second))
	dead := camera().arriving(freezes(time.Hour, 2*time.Hour))
	noAnswer := func(_ time.Duration, r *SourceReading) { r.Encoder.Unanswered = max(r.Flow.Silence-time.Second, 0) }
	withinFrames := func(share float64) func(time.Duration, *SourceReading) {
		return func(_ time.Duration, r *SourceReading) { r.Flow.Partial = time.Duration(share * float64(r.Elapsed)) }
	}
	datagrams := func(_ time.Duration, r *SourceReading) {
		r.Encoder.Datagrams = true
		r.Encoder.Replies = 0
	}
	losesWhileDropping := func(dropped uint32) scene {
		return camera().during(func(at time.Duration, r *SourceReading) {
			datagrams(at, r)
			r.Encoder.Lost += 6
			r.Dropped = dropped
		})
	}
	encrypted := frozen
	encrypted.encrypted = true
	for name, c := range map[string]struct {
		scene scene
		want  Verdict
		text  string
	}{
		"frozen encoder":       {frozen, EncoderStalls, "pauses of up to 2.5 s in the last minute. Its network is fine (12 ms, no loss)"},
		"short freezes":        {camera().arriving(freezes(1500*ms, 4*time.Second)), EncoderStalls, "up to 1.5 s"},
		"frozen for good":      {dead, EncoderStalls, "no media for"},
		"frozen without sound": {scene{video: every(40 * ms), arrival: frozen.arrival}, EncoderStalls, "pauses"},
		"frozen sound":         {scene{audio: every(23 * ms), arrival: frozen.arrival}, EncoderStalls, "pauses"},
		"frozen camera that drops what it has missed": {
			scene{video: skips(40*ms, faultAt), audio: skips(20*ms, faultAt)}, EncoderStalls, "pauses",
		},
		"frozen SRT encoder": {frozen.during(datagrams), EncoderStalls, "pauses"},
		"slow encoder":       {camera().arriving(slowed(0.7)), EncoderStalls, "0.70 times real time"},

		"narrow link":         {camera().arriving(slowed(0.7)).during(withinFrames(0.95)), EncoderNetwork, "too slow"},
		"outages":             {frozen.during(noAnswer), EncoderNetwork, "drops out"},
		"link for good":       {dead.during(noAnswer), EncoderNetwork, "no media for"},
		"lossy link":          {camera().during(func(_ time.Duration, r *SourceReading) { r.Encoder.Lost += 6 }), EncoderNetwork, "% loss"},
		"loss without repair": {camera().during(func(_ time.Duration, r *SourceReading) { r.Encoder.Unrepaired = true }), EncoderNetwork, "latency"},
		"outages, whose backlog queues for the origin": {camera().arriving(freezes(7*time.Second, 15*time.Second)).during(func(at time.Duration, r *SourceReading) {
			noAnswer(at, r)
			r.Origin.Blocked = at%(15*time.Second) > 7*time.Second
		}), EncoderNetwork, "drops out"},
		"outages, whose backlog makes the peer stop reading": {frozen.during(func(at time.Duration, r *SourceReading) {
			noAnswer(at, r)
			r.Encoder.Blocked = r.Flow.Gap > time.Second
		}), EncoderNetwork, "drops out"},
		"outages of SRT": {frozen.during(func(at time.Duration, r *SourceReading) {
			datagrams(at, r)
			if r.Flow.Gap > time.Second {
				r.Encoder.Lost += 100
			}
		}), EncoderNetwork, "drops out"},

		"origin that does not read": {camera().during(func(at time.Duration, r *SourceReading) {
			r.Origin.Backlog = int(70_000 * at.Seconds())
		}), OriginSlow, "origin1 is slow"},
		"origin that pushes back": {dead.during(func(_ time.Duration, r *SourceReading) {
			r.Encoder.Blocked = true
			r.Encoder.Backlog = 1 << 20
		}), OriginSlow, "origin1"},
		"origin that pushes back for short times": {camera().arriving(freezes(1500*ms, 4*time.Second)).during(func(_ time.Duration, r *SourceReading) {
			r.Encoder.Blocked = r.Flow.Silence > 100*ms
		}), OriginSlow, "origin1"},
		"origin that does not answer": {camera().during(func(at time.Duration, r *SourceReading) { r.Origin.Unanswered = at }), OriginSlow, "not answered"},
		"no origin":                   {camera().during(func(_ time.Duration, r *SourceReading) { r.Origin.Absent = true }), OriginSlow, "No origin"},

		"starved peer, whose origin seems late too": {frozen.during(func(_ time.Duration, r *SourceReading) {
			r.Late = max(r.Flow.Gap, r.Flow.Silence)
			r.Origin.Unanswered = r.Late
		}), PeerOverloaded, "peer1 is overloaded"},
		"peer that does not get to read": {camera().arriving(slowed(0.8)).during(func(_ time.Duration, r *SourceReading) {
			r.Encoder.Backlog = 1 << 20
		}), PeerOverloaded, "wait for it to read"},

		"peer whose UDP port overflows":         {losesWhileDropping(500), PeerOverloaded, "UDP ports"},
		"lossy link beside a rare drop at ours": {losesWhileDropping(1), EncoderNetwork, "% loss"},

		"behind a load balancer": {frozen.during(func(_ time.Duration, r *SourceReading) { r.Encoder.Indirect = true }), CannotTell, "load balancer"},
		"long round trip":        {frozen.during(func(_ time.Duration, r *SourceReading) { r.Encoder.RoundTrip = 1340 * ms }), CannotTell, "1340 ms"},
		"SRT link for good": {dead.during(func(_ time.Duration, r *SourceReading) {
			r.Encoder.Datagrams = true
			r.Encoder.Replies = 1 // for the last media
		}), CannotTell, "no media for"},
		"silent SRT encoder":           {dead.during(datagrams), CannotTell, "no media for"},
		"encrypted":                    {encrypted.during(datagrams), CannotTell, "timestamps"},
		"slow, and half within frames": {camera().arriving(slowed(0.7)).during(withinFrames(0.55)), CannotTell, "fits both"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, phase := range phases {
				var text string
				c.scene.play(faultAt+time.Minute, phase, func(at time.Duration, st *status) {
					mayBeOK := at < faultAt+10*time.Second && text == ""
					wrong := st.Verdict != c.want && (st.Verdict != OK || !mayBeOK)
					if wrong || (at < faultAt && st.Verdict != OK) {
						t.Fatalf("at %v: %s %q; want %s from 10 s after %v", at, st.Verdict, st.Text, c.want, faultAt)
					}
					text = st.Text
				})
				if !strings.Contains(text, c.text) {
					t.Fatalf("text = %q; want %q in it", text, c.text)
				}
			}
		})
	}
}

func TestHealthyStreamsRaiseNoAlarmInAnHour(t *testing.T) {
	holes := func(stamp time.Duration) time.Duration { // 5 s of pictures, then a hole of up to 4.9 s
		if stamp%(10*time.Second) >= 5*time.Second && stamp%(10*time.Second) < 5040*ms {
			return time.Duration(1+int(stamp/(10*time.Second))*7%49) * 100 * ms
		}
		return 40 * ms
	}
	early := func(stamp time.Duration) time.Duration { // ffmpeg -re sends the frame after a hole before it waits
		if into := stamp % (10 * time.Second); into > 5*time.Second && into <= 9*time.Second {
			return stamp - into + 5*time.Second
		}
		return stamp
	}
	oneHole := func(stamp time.Duration) time.Duration {
		if stamp%(10*time.Second) == 5*time.Second {
			return 4 * time.Second
		}
		return 40 * ms
	}
	for name, s := range map[string]scene{
		"camera":                          camera(),
		"sound only":                      {audio: every(23 * ms)},
		"slide":                           {video: every(10 * time.Second)},
		"slide with sound":                {video: every(5 * time.Second), audio: every(23 * ms)},
		"slide that holds the sound back": {video: every(8 * time.Second), audio: every(23 * ms), arrival: bursts(8 * time.Second)},
		"encrypted slide":                 {video: every(5 * time.Second), encrypted: true},
		"variable frame rate":             {video: holes},
		"the same with sound":             {video: holes, audio: every(23 * ms)},
		"the same, sent early":            {video: oneHole, arrival: early},
		"bursts":                          camera().arriving(bursts(time.Second)),
		"clock that runs slow":            camera().arriving(slowed(0.9997)),
		"backlog at the start":            camera().arriving(func(stamp time.Duration) time.Duration { return max(stamp-10*time.Second, 0) }),
		"one short hiccup a minute":       camera().arriving(freezes(1500*ms, time.Minute)),
		"rare loss":                       camera().during(func(at time.Duration, r *SourceReading) { r.Encoder.Lost += uint32(at / time.Second % 2) }),
		"drops of other clients":          camera().during(func(_ time.Duration, r *SourceReading) { r.Dropped = 500 }),
		"key frames in the queues": camera().during(func(at time.Duration, r *SourceReading) {
			r.Origin.Backlog = int(at/time.Second%2) * 120_000
			r.Encoder.Backlog = r.Origin.Backlog
		}),
		"moves between origins": camera().during(func(at time.Duration, r *SourceReading) {
			r.Origin.Absent = at%time.Minute < time.Second
			r.Origin.Packets = uint32(at % time.Minute / ms) // each connection counts from 0
		}),
	} {
		t.Run(name, func(t *testing.T) {
			for i, phase := range phases {
				length := 2 * time.Minute
				if i == 0 {
					length = time.Hour
				}
				s.play(length, phase, func(at time.Duration, st *status) {
					if st.Verdict != OK {
						t.Fatalf("at %v: %s %q; want ok", at, st.Verdict, st.Text)
					}
				})
			}
		})
	}
}

func TestVerdictDoesNotFlap(t *testing.T) {
	for name, c := range map[string]struct {
		finding func(second int) Verdict
		want    int // changes in ten minutes
	}{
		"one stutter":             {func(s int) Verdict { return map[bool]Verdict{true: EncoderStalls, false: OK}[s < 10] }, 2},
		"a stutter each minute":   {func(s int) Verdict { return map[bool]Verdict{true: EncoderStalls, false: OK}[s%60 < 10] }, 5},
		"two causes take turns":   {func(s int) Verdict { return []Verdict{EncoderStalls, EncoderNetwork}[s/5%2] }, 2},
		"evidence comes and goes": {func(s int) Verdict { return []Verdict{OriginSlow, CannotTell}[s/5%2] }, 1},
		"a moment of doubt":       {func(s int) Verdict { return map[bool]Verdict{true: CannotTell, false: OK}[s%60 < 2] }, 0},
	} {
		var st status
		changes := 0
		for second := range 600 {
			changed := st.update(Finding{Verdict: c.finding(second)}, time.Unix(int64(second), 0))
			if changed {
				changes++
			}
		}
		if changes != c.want {
			t.Errorf("%s: %d changes; want %d", name, changes, c.want)
		}
	}
}

func TestViewerThatKeepsItsPaceAgainIsForgiven(t *testing.T) {
	const rate = 50_000 // bytes a second
	var trend meter.Trend
	for second := range 60 {
		backlog := min(max(second-5, 0), 3) * rate // it reads nothing for 3 s
		follow(&trend, &viewerReading{Link: meter.Link{Backlog: backlog}, Written: int64(second * rate)}, uint32(1000*second))
		if (second == 10 && !trend.IsBehind) || (second == 59 && trend.IsBehind) {
			t.Errorf("after %d s: behind = %t", second, trend.IsBehind)
		}
	}
}

func TestViewerIsBehindOnlyIfItLosesGround(t *testing.T) {
	const rate = 50_000 // bytes a second
	for name, c := range map[string]struct {
		link func(second int) meter.Link
		want bool
	}{
		"keeps up":                  {func(int) meter.Link { return meter.Link{} }, false},
		"drains its start":          {func(s int) meter.Link { return meter.Link{Backlog: max(4-s, 0) * rate} }, false},
		"keeps its start with us":   {func(int) meter.Link { return meter.Link{Backlog: 4 * rate, Blocked: true} }, false},
		"gets a key frame at times": {func(s int) meter.Link { return meter.Link{Backlog: s % 2 * 2 * rate} }, false},
		"is read just after bursts": {func(s int) meter.Link { return meter.Link{Backlog: min(s/2, 1) * rate} }, false},
		"TCP repairs its loss":      {func(s int) meter.Link { return meter.Link{Packets: uint32(40 * s), Lost: uint32(8 * s)} }, false},
		"half speed":                {func(s int) meter.Link { return meter.Link{Backlog: s * rate / 2} }, true},
		"far behind":                {func(int) meter.Link { return meter.Link{Backlog: 12 * rate} }, true},
		"loses datagrams": {func(s int) meter.Link {
			return meter.Link{Datagrams: true, Packets: uint32(40 * s), Lost: uint32(8 * s)}
		}, true},
	} {
		var trend meter.Trend
		wasBehind := false
		for second := range 8 {
			follow(&trend, &viewerReading{Link: c.link(second), Written: int64(second * rate)}, uint32(1000*second))
			wasBehind = wasBehind || trend.IsBehind
		}
		if wasBehind != c.want {
			t.Errorf("%s: behind = %t; want %t", name, wasBehind, c.want)
		}
	}
}

// A proxy stops reading from the origin when a viewer's queue is full. At a high bit rate, that queue holds
// far less than a second.
func TestViewerWhoseFullQueueStandsStillIsBehind(t *testing.T) {
	const rate, full, stopsAt = 1_000_000, 300_000, 10 // bytes a second, bytes, seconds

	for name, c := range map[string]struct {
		link func(second int) meter.Link
		want bool
	}{
		"its network is down": {func(int) meter.Link { return meter.Link{Backlog: full} }, true},
		"its player hangs":    {func(int) meter.Link { return meter.Link{Backlog: full, Blocked: true} }, true},
		"the stream pauses":   {func(int) meter.Link { return meter.Link{} }, false},
		"it plays the rest":   {func(s int) meter.Link { return meter.Link{Backlog: full - s*1000} }, false},
	} {
		var trend meter.Trend
		for second := range stopsAt + 5 {
			reading := viewerReading{Written: int64(min(second, stopsAt) * rate)}
			if second >= stopsAt {
				reading.Link = c.link(second)
			}

			follow(&trend, &reading, uint32(1000*second))
		}

		if trend.IsBehind != c.want {
			t.Errorf("%s: behind = %t; want %t", name, trend.IsBehind, c.want)
		}
	}
}
