package operator

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/media/describe"
	"srsx/proxy/session/quality"
)

// unknown stands for what a peer cannot measure, as under encryption.
const unknown = "unknown"

// inspect prints a stream's report. It is for people in every format but JSON.
func inspect(ctx context.Context, c call) error {
	stream, err := lb.ParseStream(c.Args().First())
	if err != nil {
		return command.UsageErrorf("%v", err)
	}
	var r quality.Report
	err = c.getHealth(ctx, client.StreamHealthPath(stream), &r)
	if err != nil {
		return err
	}
	defer c.noteGaps(r.Gaps)
	if c.wantsJSON() {
		return nil
	}
	if command.WantsShort(c.Context) {
		c.printLabelled("", r.Text)
	} else {
		_ = c.printLine(r.Text) // one line, for head and grep
	}
	_ = c.printLine("")
	c.printFacts(&r)
	c.printLegs(&r)
	c.printHistory(r.History)
	return nil
}

func (c call) printFact(label, format string, args ...any) {
	c.printLabelled(fmt.Sprintf("%-9s", label), fmt.Sprintf(format, args...))
}

func (c call) printFacts(r *quality.Report) {
	if r.Since.IsZero() {
		c.printFact("verdict", "%s", r.Verdict)
	} else {
		c.printFact("verdict", "%s since %s", r.Verdict, r.Since.Local().Format(time.TimeOnly))
	}
	for _, a := range r.Advice {
		c.printFact("advice", "%s", a.Text)
	}
	if !r.Live {
		return
	}
	if r.Protocol != "" {
		c.printFact("source", "%s at %s, %s", r.Protocol, r.Peer, bitRate(float64(r.BitRate)))
	}
	c.printFact("encoder", "%s", cmp.Or(r.Media.Encoder, unknown))
	if len(r.Media.Tracks) == 0 {
		c.printFact("media", unknown)
	}
	for _, t := range r.Media.Tracks {
		c.printFact(t.Kind, "%s", describeTrack(t))
	}
	for _, p := range r.Peers {
		state := "keeps up"
		if p.Overloaded {
			state = "is overloaded"
		}
		c.printFact("peer", "%s %s, at most %d ms late", p.Name, state, p.DelayMS)
	}
	c.printFact("viewers", "%d, %d behind", r.Viewers, r.Behind)
	for _, a := range r.Audience {
		c.printFact("", "%d by %s at %s, %d behind", a.Viewers, a.Protocol, a.Peer, a.Behind)
	}
}

func describeTrack(t describe.Track) string {
	facts := []string{t.String()}
	if t.Profile != "" {
		facts = append(facts, "profile "+t.Profile)
	}
	if t.BitRate > 0 {
		facts = append(facts, bitRate(float64(t.BitRate)))
	}
	if t.Kind != describe.Video {
		return strings.Join(facts, ", ")
	}
	if t.Width == 0 {
		facts = append(facts, "resolution "+unknown)
	}
	switch {
	case t.KeyFrameInterval > 0 && t.BFrames:
		facts = append(facts, fmt.Sprintf("key frame every %g s, B-frames", t.KeyFrameInterval))
	case t.KeyFrameInterval > 0:
		facts = append(facts, fmt.Sprintf("key frame every %g s, no B-frames", t.KeyFrameInterval))
	case t.BFrames:
		facts = append(facts, "key frame interval "+unknown+", B-frames")
	default:
		facts = append(facts, "key frame interval "+unknown)
	}
	return strings.Join(facts, ", ")
}

// printLegs prints the encoder's leg, the origin's, and those of the edges and the worst viewers.
func (c call) printLegs(r *quality.Report) {
	var rows []row
	switch {
	case r.Encoder == nil:
	case r.Protocol == string(proxy.KindPull):
		rows = append(rows, legRow("upstream", r.Encoder))
	default:
		rows = append(rows, legRow("encoder", r.Encoder))
	}
	if r.Origin != nil {
		rows = append(rows, legRow("origin", r.Origin))
	}
	for _, p := range r.Peers {
		if p.Upstream != nil {
			rows = append(rows, legRow("upstream of "+p.Name, p.Upstream))
		}
	}
	for _, v := range r.WorstViewers {
		viewer := legRow(v.Protocol+" viewer", &v.Leg)
		viewer["pauses"] = ""
		if v.Behind {
			viewer["leg"] = "slow " + v.Protocol + " viewer"
		}
		rows = append(rows, viewer)
	}
	if len(rows) == 0 {
		return
	}
	_ = c.printLine("")
	table := plainLayout("leg", "name", "pauses", "speed", "lag", "rtt", "loss", "backlog")
	c.printShortWithin(table.short, rows, c.reportWidth())
}

// reportWidth is unlimited for a pipe, whose reader cannot join wrapped cells.
func (c call) reportWidth() int {
	if command.WantsShort(c.Context) {
		return command.Width(c.App.Writer)
	}
	return math.MaxInt32
}

func legRow(role string, l *quality.Leg) row {
	pauses := known(l.Pauses, "%.0f", 1)
	if l.LongestPauseMS != nil && *l.LongestPauseMS > 0 {
		pauses += known(l.LongestPauseMS, " (%.1f s)", 1e-3)
	}
	return row{
		"leg": role, "name": l.Name, "pauses": pauses, "speed": known(l.Speed, "%.2fx", 1), "lag": known(l.LagMS, "%.1f s", 1e-3),
		"rtt": known(l.RoundTripMS, "%.1f ms", 1), "loss": known(l.Loss, "%.1f %%", 100), "backlog": known(l.BacklogBytes, "%.0f kB", 1e-3),
	}
}

// known formats a figure multiplied by scale.
func known[T int | int64 | float64](n *T, format string, scale float64) string {
	if n == nil {
		return unknown
	}
	return fmt.Sprintf(format, float64(*n)*scale)
}

// printHistory draws one line for each figure that has something to show, and lists the times of trouble.
func (c call) printHistory(h quality.History) {
	if len(h.Points) == 0 {
		return
	}
	step := time.Duration(h.Step * float64(time.Second))
	startOf := func(i int) string {
		return h.End.Add(-time.Duration(len(h.Points)-i) * step).Local().Format(time.TimeOnly)
	}
	_ = c.printLine("")
	_ = c.printLine(fmt.Sprintf("since %s, one bar for each %s:", startOf(0), step))
	inSeconds := func(ms float64) string { return fmt.Sprintf("%.1f s", ms/1000) }
	for _, figure := range []struct {
		label  string
		least  float64 // a line that stays below this is left out
		value  func(p quality.Point) float64
		format func(float64) string
	}{
		{"bit rate", 1, func(p quality.Point) float64 { return float64(p.BitRate) }, bitRate},
		{"frame rate", 0.01, func(p quality.Point) float64 { return *cmp.Or(p.FrameRate, new(0.0)) }, formatter("%g fps", 1)},
		{"pauses", 1, func(p quality.Point) float64 { return float64(p.PauseMS) }, inSeconds},
		{"lag", 500, func(p quality.Point) float64 { return float64(p.LagMS) }, inSeconds},
		{"loss", 0.001, func(p quality.Point) float64 { return *cmp.Or(p.Loss, new(0.0)) }, formatter("%.1f %%", 100)},
		{"origin's lag", 500, func(p quality.Point) float64 { return float64(p.OriginBacklogMS) }, inSeconds},
		{"peer's delay", 200, func(p quality.Point) float64 { return float64(p.PeerDelayMS) }, inSeconds},
		{"slow viewers", 1, func(p quality.Point) float64 { return float64(p.Behind) }, formatter("%.0f", 1)},
	} {
		values := make([]float64, len(h.Points))
		for i, p := range h.Points {
			values[i] = figure.value(p)
		}
		if highest := slices.Max(values); highest >= figure.least {
			_ = c.printLine(fmt.Sprintf("%-13s %s  up to %s", figure.label, sparkline(values), figure.format(highest)))
		}
	}
	start := 0
	for i, p := range h.Points {
		if i+1 < len(h.Points) && h.Points[i+1].Verdict == p.Verdict {
			continue
		}
		if p.Verdict.IsTrouble() {
			_ = c.printLine(fmt.Sprintf("%s to %s  %s", startOf(start), startOf(i+1), p.Verdict))
		}
		start = i + 1
	}
}

func formatter(format string, scale float64) func(float64) string {
	return func(n float64) string { return fmt.Sprintf(format, n*scale) }
}

// sparkline draws values from 0 to their maximum, which must be above 0.
func sparkline(values []float64) string {
	bars := []rune("·▁▂▃▄▅▆▇█")
	highest := slices.Max(values)
	var line strings.Builder
	for _, v := range values {
		line.WriteRune(bars[int(math.Ceil(max(v, 0)/highest*float64(len(bars)-1)))])
	}
	return line.String()
}
