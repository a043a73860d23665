//go:build full

package real

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"srsx/test/kit/realorigin"
)

// The streams of a channel show.
const (
	channelName = "live/show"
	mainInput   = "live/main"
	backupInput = "live/backup"
)

// The names of the clips of the inputs.
const (
	mainClip   = "plain"
	backupClip = "backup"
	slateClip  = "slate"
)

// mishap is an event of a channel show.
type mishap string

const (
	mainKilled    mishap = "main encoder killed"
	mainFreezes   mishap = "main encoder freezes"
	uplinkCut     mishap = "uplink cut"
	mainReturns   mishap = "main encoder returns"
	backupKilled  mishap = "backup killed"
	backupReturns mishap = "backup returns"
	pinBackup     mishap = "switch to the backup"
	unpin         mishap = "switch to auto"

	runnerStops         mishap = "channel's peer stops"
	runnerRestarts      mishap = "hot restart of the channel's peer"
	runnerKilled        mishap = "channel's peer killed"
	mainsPeerKilled     mishap = "main encoder's peer killed"
	channelOriginKilled mishap = "channel's origin killed"
	mainsOriginKilled   mishap = "main encoder's origin killed"
	outputKilled        mishap = "output's server killed"
)

func mishaps() []mishap {
	return []mishap{
		mainKilled, mainFreezes, uplinkCut, mainReturns, backupKilled, backupReturns, pinBackup, unpin,
		runnerStops, runnerRestarts, runnerKilled, mainsPeerKilled, channelOriginKilled, mainsOriginKilled, outputKilled,
	}
}

// inputState decides what must be on air.
type inputState struct{ mainAway, backupAway, pinned bool }

// onAir returns the clip that viewers must see.
func (s inputState) onAir() string {
	switch {
	case !s.backupAway && (s.pinned || s.mainAway):
		return backupClip
	case !s.mainAway:
		return mainClip
	default:
		return slateClip
	}
}

// after returns the state after an event, and whether the event can happen now.
func (s inputState) after(m mishap) (next inputState, possible bool) {
	next = s
	switch m {
	case mainKilled, mainFreezes, uplinkCut, mainReturns:
		next.mainAway = m != mainReturns
	case backupKilled, backupReturns:
		next.backupAway = m == backupKilled
	case pinBackup, unpin:
		next.pinned = m == pinBackup
	case mainsPeerKilled, mainsOriginKilled:
		return s, !s.mainAway
	default:
		return s, true
	}
	return next, next != s
}

// plan is all that decides a channel show.
type plan struct {
	origin     realorigin.Program
	deployment deployment
	encoder    protocol // of the main input
	shortBatch bool     // see [show]
	events     []mishap
}

// drawPlan returns the show of a seed for an origin.
func drawPlan(seed uint64, origin realorigin.Program) plan {
	r := rand.New(rand.NewPCG(seed, 2))
	p := plan{origin: origin, deployment: pick(r, raft, raft, redis), encoder: rtmp}
	if r.IntN(3) == 0 && takesSRT(origin) {
		p.encoder = srt
	}
	var state inputState
	for count := 3 + r.IntN(3); len(p.events) < count; {
		m := pick(r, mishaps()...)
		next, possible := state.after(m)
		if possible && (p.encoder == rtmp || m != uplinkCut) {
			state = next
			p.events = append(p.events, m)
		}
	}
	return p
}

func takesSRT(origin realorigin.Program) bool {
	return slices.Contains((&show{origin: origin, clip: mainClip}).encoders(), srt)
}

func (p plan) String() string {
	parts := []string{p.origin.Name, string(p.deployment), fmt.Sprint("a channel with a main encoder by ", p.encoder)}
	for _, m := range p.events {
		parts = append(parts, string(m))
	}
	return strings.Join(parts, ", ")
}
