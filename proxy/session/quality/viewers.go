package quality

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
)

const (
	// viewerLoss is the share of lost datagrams that a viewer cannot hide.
	viewerLoss = 0.1

	// A viewer gains a point for each bad reading and loses one for each good one. It is behind from
	// slowScore until it has none.
	slowScore = 2
	maxScore  = 4

	// slowShare is the share of viewers that makes a stream's verdict. A crowd always has a few slow ones.
	slowShare = 0.1
	// worstViewers is how many viewers a report names.
	worstViewers = 5
)

// viewerReading is one look at a viewer.
type viewerReading struct {
	Link    meter.Link
	Behind  time.Duration
	Written int64 // bytes so far
}

// isDue reports whether to look at a viewer in a tick. One without a backlog is read in every second tick,
// which halves the system calls.
func isDue(e *sessions.Entry, tick uint64, now time.Time) bool {
	t := &e.Meter().Trend
	if t.Readings < 2 {
		return e.Bytes() > 0 && now.Sub(e.Started) >= startBurst
	}
	return t.Score > 0 || t.Lag > 0 || (e.ID+tick)%2 == 0
}

// follow updates a viewer's trend. now is in ms, and may wrap around.
func follow(t *meter.Trend, r *viewerReading, now uint32) {
	elapsed := float32(now-t.ReadAt) / 1000
	if t.Readings > 0 && elapsed <= 0 {
		return
	}
	packets := growth(t.Packets, r.Link.Packets)
	lost := growth(t.Lost, r.Link.Lost)
	if t.Readings == 0 {
		t.Lag = float32(r.Behind.Seconds())
	} else {
		t.Supply = supplyOf(t, r)
		followLag(t, r, elapsed)
		loses := r.Link.Datagrams && lost >= 3 && ratio(int64(lost), int64(packets)) >= viewerLoss
		score(t, loses || (lags(t, r.Link) && !hasOnlyNewMedia(t, r)))
	}
	if packets > 0 {
		t.Loss = smooth(t.Loss, min(float32(lost)/float32(packets), 1))
	}
	t.Readings = min(t.Readings+1, 2)
	t.ReadAt = now
	t.Written = r.Written
	t.Packets = r.Link.Packets
	t.Lost = r.Link.Lost
	t.Backlog = int32(min(r.Link.Backlog, math.MaxInt32))
}

// isStuck reports whether a TCP viewer has taken nothing since the last reading. Its backlog need not grow:
// a proxy leaves media at the origin when the queue is full, at a high bit rate after less than a second.
func isStuck(t *meter.Trend, r *viewerReading) bool {
	hasMoved := r.Written != t.Written || r.Link.Backlog < int(t.Backlog)
	return !hasMoved && t.Backlog > 0 && !r.Link.Datagrams
}

// followRate estimates the stream's rate from the bytes a second that are written to a viewer. Those fall
// when its queue is full, although the stream goes on. It returns the share that is then not written.
func followRate(t *meter.Trend, written float32) (withheld float32) {
	switch {
	case t.Rate == 0:
		t.Rate = written
	case t.Score > 0 && written < 0.7*t.Rate:
		return 1 - written/t.Rate
	case written > 0:
		t.Rate = smooth(t.Rate, written)
	}
	return 0
}

// followLag turns a backlog into time. elapsed is in seconds.
func followLag(t *meter.Trend, r *viewerReading, elapsed float32) {
	withheld := followRate(t, float32(r.Written-t.Written)/elapsed)
	if r.Behind > 0 { // it includes what is withheld
		withheld = 0
	}
	if t.Readings == 1 { // the first reading had no rate
		t.Lag = max(t.Lag, float32(playTime(int(t.Backlog), t.Rate).Seconds()))
		t.LeastLag = t.Lag
	}
	lag := float32(max(r.Behind, playTime(r.Link.Backlog, t.Rate)).Seconds())
	if isStuck(t, r) {
		lag = max(lag, t.Lag+elapsed)
	}

	t.Slip = smooth(t.Slip, (lag-t.Lag)/elapsed+withheld)
	t.Lag = lag
	// A viewer that has stumbled once, and keeps its pace since, slowly gets a new best moment.
	const steady, forgiven = 0.05, 0.1 // seconds a second
	if t.Slip < steady && t.Score > 0 {
		t.LeastLag += forgiven * elapsed
	}
	t.LeastLag = min(t.LeastLag, lag)
}

// hasOnlyNewMedia reports whether all that waits for a viewer has come since the last reading. A stream
// that comes in bursts, as a slide does, may be read just after a burst many times in a row.
func hasOnlyNewMedia(t *meter.Trend, r *viewerReading) bool {
	return r.Behind == 0 && !r.Link.Blocked && int64(r.Link.Backlog) <= r.Written-t.Written
}

func lags(t *meter.Trend, link meter.Link) bool {
	allowed := slipped
	if link.Blocked { // the viewer's own buffer is full too
		allowed /= 2
	}
	return float64(t.Lag-t.LeastLag) >= allowed.Seconds() || float64(t.Lag) >= farBehind.Seconds()
}

func score(t *meter.Trend, isBad bool) {
	switch {
	case isBad:
		t.Score = min(t.Score+1, maxScore)
	case t.Score > 0:
		t.Score--
	}
	t.IsBehind = t.Score >= slowScore || (t.IsBehind && t.Score > 0)
}

// judgeViewers judges the audience of a stream. where names the peers of those that are behind.
func judgeViewers(viewers, behind int, where string) Finding {
	if behind == 0 || ratio(behind, viewers) < slowShare {
		return Finding{Verdict: OK}
	}
	who := fmt.Sprintf("%d of %d viewers do", behind, viewers)
	switch {
	case viewers == 1:
		who = "The only viewer does"
	case behind == 1:
		who = fmt.Sprintf("1 of %d viewers does", viewers)
	}
	next := "look at their networks and players, or offer a lower bit rate"
	if behind >= worstViewers && 2*behind > viewers {
		next = "look at the peer's own link first, since most viewers suffer"
	}
	return findingf(ViewersSlow, "%s not keep up, at %s. The peer has the media ready, so %s.", who, where, next)
}

// audienceOf counts viewers by protocol, and describes the worst. It reorders its argument.
func audienceOf(viewers []*sessions.Entry, peer string) (groups []Audience, worst []Viewer) {
	for _, e := range viewers {
		i := slices.IndexFunc(groups, func(a Audience) bool { return a.Protocol == string(e.Request.Kind) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, Audience{Peer: peer, Protocol: string(e.Request.Kind)})
		}
		groups[i].Viewers++
		if e.Meter().Trend.IsBehind {
			groups[i].Behind++
		}
	}
	slices.SortFunc(groups, func(a, b Audience) int { return cmp.Compare(a.Protocol, b.Protocol) })
	slices.SortFunc(viewers, func(a, b *sessions.Entry) int {
		x := &a.Meter().Trend
		y := &b.Meter().Trend
		return cmp.Or(trueFirst(x.IsBehind, y.IsBehind), cmp.Compare(y.Lag, x.Lag), cmp.Compare(y.Loss, x.Loss), cmp.Compare(a.ID, b.ID))
	})
	for _, e := range viewers[:min(len(viewers), worstViewers)] {
		worst = append(worst, describeViewer(e, peer))
	}
	return groups, worst
}

func describeViewer(e *sessions.Entry, peer string) Viewer {
	t := &e.Meter().Trend
	v := Viewer{
		Name: e.Request.Client.String(), ID: strconv.FormatUint(e.ID, 10), Peer: peer, Protocol: string(e.Request.Kind),
		Behind: t.IsBehind, BitRate: int64(8 * t.Rate),
	}
	if t.Readings > 1 {
		v.LagMS = new(int64(math.Round(1000 * float64(t.Lag))))
		v.Speed = rounded(float64(max(1-t.Slip, 0)), 2)
	}
	if t.Packets > 0 {
		v.Loss = rounded(float64(t.Loss), 4)
	}
	if _, probe := e.Meter().Get(); probe != nil {
		link, _ := probe.ViewerLink()
		v.BacklogBytes = new(int64(link.Backlog))
		if link.RoundTrip > 0 {
			v.RoundTripMS = rounded(link.RoundTrip.Seconds()*1000, 2)
		}
	}
	return v
}

// trueFirst compares for a sort.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}
