//go:build linux

package chaos

import (
	"slices"
	"testing"
	"time"
)

// Nemesis is one kind of fault.
type Nemesis struct {
	Name  string
	Setup Setup
	// Inject starts the fault. After end, all peers run and are connected, but may not have
	// recovered yet.
	Inject   func(tb testing.TB, f *Fleet) (end func())
	Duration time.Duration // from the return of Inject; default 8 s
}

// Setup lists what a nemesis needs before the cluster starts.
type Setup struct {
	Disks     bool // each peer has a small disk of its own
	Clocks    bool // clocks are adjustable; needs a patched binary
	ShortLogs bool // peers take snapshots early; needs a patched binary
	Soak      bool // adds SRT and WebRTC origins and a token for edges; histories are short, which needs a patched binary
	Replicas  bool // the media origins are the addresses of one name, and send no heartbeat
	ZeroTime  bool // the media origins keep a player's time going when the publisher changes, as SRS does
}

// Together injects b while a is active.
func Together(a, b Nemesis) Nemesis {
	return Nemesis{
		Name: a.Name + " + " + b.Name,
		Setup: Setup{
			Disks: a.Setup.Disks || b.Setup.Disks, Clocks: a.Setup.Clocks || b.Setup.Clocks,
			ShortLogs: a.Setup.ShortLogs || b.Setup.ShortLogs, Replicas: a.Setup.Replicas || b.Setup.Replicas,
		},
		Inject: func(tb testing.TB, f *Fleet) func() {
			tb.Helper()
			endFirst := a.Inject(tb, f)
			endSecond := b.Inject(tb, f)
			return func() { endSecond(); endFirst() }
		},
	}
}

// Few returns the faults of the short run.
func Few() []Nemesis {
	return []Nemesis{
		Together(KillLeader(), PacketLoss(20)), PauseLeader(), CutLeaderOff(), DropToLeader(), RestartAll(),
		FillDisk(), InstallSnapshot(),
	}
}

// All returns every fault, and the pairs that are likely to interact.
func All() []Nemesis {
	return slices.Concat(
		[]Nemesis{KillLeader(), KillMajority(), KillAll(), RestartAll(), PauseLeader(), PauseFollower(), Starve()},
		[]Nemesis{CutLeaderOff(), CutInTwo(), DropToLeader(), DropFromLeader(), Bridge(), ResetFollower()},
		[]Nemesis{PacketLoss(5), PacketLoss(30), Delay()},
		[]Nemesis{TransferLeadership(), Replace(), ReplaceDead(), ChangeAddress(), InstallSnapshot(), ScaleIn(), CloneVoter()},
		[]Nemesis{FillDisk(), StallDisk(), StepClocks()},
		[]Nemesis{RestartOrigins(), HangOrigins(), IgnoreReturns(), PauseOrigin(), RecreateOrigin(), SilencePort(), VanishOrigin(), CutOffOrigin()},
		[]Nemesis{ReplaceReplica(), Together(ReplaceReplica(), KillLeader()), LoseName(), EmptyPool()},
		[]Nemesis{Rebalance(), Together(Rebalance(), TransferLeadership()), Together(Rebalance(), KillLeader())},
		[]Nemesis{
			Together(KillLeader(), PacketLoss(20)), Together(KillLeader(), PauseLeader()), Together(CutLeaderOff(), KillLeader()),
			Together(TransferLeadership(), PacketLoss(20)), Together(Delay(), KillLeader()), Together(StallDisk(), KillLeader()),
			Together(Bridge(), TransferLeadership()), Together(Starve(), CutLeaderOff()), Together(RestartOrigins(), KillLeader()),
			Together(Replace(), DropToLeader()), Together(StepClocks(), KillLeader()),
		},
	)
}
