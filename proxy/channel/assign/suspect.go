package assign

import (
	"slices"
	"time"
)

// This file keeps a channel that crashes its peer from doing so to one peer after the other. The pauses are those
// of lb/suspect, which cannot serve here: it reads the failures of origins from the log and keeps its counts in
// memory, while these must outlive the peers.
const (
	// maxDeaths in a row pause a channel. The first proves nothing, and viewers need its failover.
	maxDeaths = 2
	// maxNamed bounds [Deaths.List].
	maxNamed = 8
	// probation is how long a channel must run without a death to end a series.
	probation = time.Minute

	shortPause = 10 * time.Second
	longPause  = 45 * time.Second
	lastPause  = 10 * time.Minute
)

// Deaths is the peers that have died in a row while they had a channel.
type Deaths struct {
	List   []Death `json:"list"`
	Peers  int     `json:"peers"`            // that lived before the first death
	Paused bool    `json:"paused,omitempty"` // the channel must not run
}

// Death is the end of one process of a peer.
type Death struct {
	Name    string `json:"name"`
	Process int64  `json:"process"`
}

// phase is a time in which a channel has had no further death, and has stayed paused or not.
type phase struct {
	last   Death
	paused bool
	since  time.Time // as far as this leader has seen
}

// notePhases looks only at what the log has, because a planned change may fail.
func (p *Planner) notePhases(current map[string]Assignment, now time.Time) {
	phases := make(map[string]phase)
	for stream, a := range current {
		if len(a.Deaths.List) == 0 {
			continue
		}

		s := phase{a.Deaths.List[len(a.Deaths.List)-1], a.Deaths.Paused, p.phases[stream].since}
		if s != p.phases[stream] {
			s.since = now
		}
		phases[stream] = s
	}

	p.phases = phases
}

// afterLoss returns the deaths of a channel whose peer has been silent for some time. A peer that was silent before
// it got the channel has died of something else, as when a rack fails.
func (r *round) afterLoss(stream string, silence time.Duration) Deaths {
	a := r.current[stream]
	a.Deaths = r.withoutSurvivors(a.Deaths)

	wasSilentBefore := r.peers.Of(a.Peer) != nil && silence > r.now.Sub(r.phases[stream].since)
	if wasSilentBefore {
		return a.Deaths
	}

	return a.withDeath(len(r.present) + 1)
}

// withDeath counts the death of the channel's peer, which was one of so many.
func (a *Assignment) withDeath(peers int) Deaths {
	d := a.Deaths
	if d.Paused || a.Process == 0 {
		return d
	}

	list := slices.Concat(d.List[max(len(d.List)-maxNamed+1, 0):], []Death{{a.Name, a.Process}})
	return Deaths{List: list, Peers: max(d.Peers, peers), Paused: len(list) >= maxDeaths}
}

// withoutSurvivors takes back the deaths of processes that report again, since those were only cut off.
func (r *round) withoutSurvivors(d Deaths) Deaths {
	d.List = slices.DeleteFunc(slices.Clone(d.List), func(death Death) bool {
		return slices.ContainsFunc(r.present, func(p *peer) bool { return p.Process == death.Process && p.Name == death.Name })
	})
	if len(d.List) == 0 {
		return Deaths{}
	}

	d.Paused = d.Paused && len(d.List) >= maxDeaths
	return d
}

// reviewDeaths handles a channel whose peer is present. A supervisor may have restarted that peer before any other
// has missed it.
func (r *round) reviewDeaths(stream string, owner *peer) {
	a := r.current[stream]
	age := r.now.Sub(r.phases[stream].since)
	confirmed := r.withoutSurvivors(a.Deaths)

	switch {
	case len(confirmed.List) < len(a.Deaths.List):
		a.Deaths = confirmed
	case a.Process != owner.Process:
		if !owner.Inherits {
			a.Deaths = a.withDeath(len(r.present))
		}
		a.Process = owner.Process
	case a.Deaths.Paused && age >= r.pauseFor(a.Deaths):
		a.Deaths.Paused = false
	case !a.Deaths.Paused && len(a.Deaths.List) > 0 && age >= probation:
		a.Deaths = Deaths{}
	default:
		return
	}

	r.changes = append(r.changes, Change{Stream: stream, Assignment: a})
}

// pauseFor is longest while peers are missing and one more death would leave no majority of them.
func (r *round) pauseFor(d Deaths) time.Duration {
	living := len(r.present)
	risksMajority := living < d.Peers && 2*(living-1) <= d.Peers

	if risksMajority {
		return lastPause
	}
	return d.Pause()
}

// Pause returns how long a channel pauses after these deaths, if the cluster can spare a peer.
func (d Deaths) Pause() time.Duration {
	switch {
	case len(d.List) > maxDeaths+1:
		return lastPause
	case len(d.List) > maxDeaths:
		return longPause
	default:
		return shortPause
	}
}
