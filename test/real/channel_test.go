//go:build full

package real

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"srsx/test/kit/realorigin"
)

// runPlan performs a channel show. flags select it again.
func runPlan(t *testing.T, p plan, flags string) *channelShow {
	summarize(t, p.origin, flags)
	b := startChannelShow(t, p)
	for _, m := range p.events {
		b.play(m)
	}
	b.finish()
	return b
}

// newestOrigins returns one origin of each kind, and of SRS the latest version.
func newestOrigins(t *testing.T) map[realorigin.Kind]realorigin.Program {
	newest := make(map[realorigin.Kind]realorigin.Program)
	for _, origin := range origins(t) {
		other, found := newest[origin.Kind]
		if !found || origin.IsAtLeast(strings.TrimPrefix(other.Name, "srs-")) {
			newest[origin.Kind] = origin
		}
	}
	return newest
}

// bestOrigin prefers SRS, which serves the most protocols.
func bestOrigin(t *testing.T) realorigin.Program {
	newest := newestOrigins(t)
	return cmp.Or(newest[realorigin.SRS], newest[realorigin.Nginx], newest[realorigin.MediaMTX])
}

func TestFixedChannelShow(t *testing.T) {
	t.Parallel()
	p := plan{origin: bestOrigin(t), deployment: onePeer, encoder: rtmp, events: []mishap{mainKilled, backupKilled}}
	runPlan(t, p, "-run "+t.Name())
}

// TestChannelEvents has each row of the table in docs/reference/channels.md on each kind of origin.
func TestChannelEvents(t *testing.T) {
	t.Parallel()
	plans := map[string]plan{
		"encoders": {deployment: raft, encoder: rtmp, events: []mishap{mainKilled, mainReturns, mainFreezes, mainReturns, uplinkCut, mainReturns}},
		"slate":    {deployment: raft, encoder: rtmp, events: []mishap{pinBackup, unpin, backupKilled, mainKilled, mainReturns, mainFreezes, backupReturns}},
		"planned":  {deployment: raft, encoder: rtmp, shortBatch: true, events: []mishap{runnerRestarts, runnerStops, outputKilled}},
		"crashes":  {deployment: raft, encoder: rtmp, events: []mishap{mainsPeerKilled, runnerKilled, channelOriginKilled, mainsOriginKilled}},
		"redis":    {deployment: redis, encoder: rtmp, events: []mishap{runnerStops, pinBackup, runnerKilled}},
		"srt":      {deployment: raft, encoder: srt, events: []mishap{mainFreezes, mainReturns, mainKilled, mainReturns}},
	}
	for _, origin := range newestOrigins(t) {
		for name, p := range plans {
			if p.encoder == srt && !takesSRT(origin) {
				continue
			}
			t.Run(origin.Name+"-"+name, func(t *testing.T) {
				t.Parallel()
				p.origin = origin
				b := runPlan(t, p, "-run "+t.Name())
				// The hook must be heard when it is due, or its silence at a switch proves nothing.
				hasHook := origin.Kind != realorigin.MediaMTX
				if hasHook && slices.Contains(p.events, runnerKilled) && len(b.unpublished) == 0 {
					t.Error("the origin has not reported the end of the channel's first connection")
				}
			})
		}
	}
}

func TestChannelSeeds(t *testing.T) {
	t.Parallel()
	origins := origins(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if seed%channelSeeds != 0 {
			continue
		}
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			origin := origins[seed/channelSeeds%uint64(len(origins))]
			runPlan(t, drawPlan(seed, origin), fmt.Sprintf("-run ChannelSeeds -seed %d -seeds 1", seed))
		})
	}
}

// channelSeeds is how many seeds there are for each one that also draws a channel show.
const channelSeeds = 3

func TestEveryMishapIsDrawn(t *testing.T) {
	var drawn strings.Builder
	for seed := range uint64(300) {
		fmt.Fprintln(&drawn, drawPlan(seed*channelSeeds, realorigin.Program{Kind: realorigin.SRS, Name: "srs-7.0.18"}))
	}
	for _, choice := range append(mishaps(), mishap(raft), mishap(redis), "by SRT") {
		if !strings.Contains(drawn.String(), string(choice)) {
			t.Errorf("no seed has %s", choice)
		}
	}
}
