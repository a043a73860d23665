package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"srsx/cluster/release"
)

var errEarlierRun = errors.New("news of an earlier run of the peer")

// CheckRelease returns an error if the peer's release is too old to be a member.
func (m Meta) CheckRelease() error {
	return release.Check(release.Announcement{Name: m.Name, Version: m.Version, LacksFields: m.endsEarly})
}

// CheckRelease returns an error if the peer with an id was too old when it was last heard of. That may have been
// before this peer started, because a Raft leader calls sooner than gossip. The first exchange with the upgraded
// peer ends the refusal.
func (g *Gossip) CheckRelease(id string) error {
	g.roster.mu.Lock()
	defer g.roster.mu.Unlock()

	m, isTooOld := g.roster.tooOld[id]
	switch {
	case !isTooOld:
		return nil
	case m.State == Failed:
		return fmt.Errorf("%s last ran %s, and gossip has not heard from it since", m.Name, m.Version)
	default:
		return m.CheckRelease()
	}
}

// TooOld returns the peers that this run has refused for their release, and that have not been upgraded since.
func (g *Gossip) TooOld() (members []Member) {
	g.roster.mu.Lock()
	defer g.roster.mu.Unlock()

	for _, m := range g.roster.tooOld {
		if m.State == Alive {
			members = append(members, m)
		}
	}

	return members
}

// admitAnyRelease refuses a join with peers that are all too old. Among others they are refused one by one, because
// 0.7.0 admits them and lists them.
func (g *Gossip) admitAnyRelease(others []Member) (err error) {
	admitted := 0
	for _, m := range others {
		refused := g.admitRelease(m)
		if refused == nil {
			admitted++
		}
		err = cmp.Or(err, refused)
	}

	if admitted > 0 {
		return nil
	}

	return err
}

func (g *Gossip) admitRelease(m Member) error {
	if m.ID == g.id { // others may still list this peer's run before its upgrade
		return nil
	}

	err := g.roster.admitRelease(m)
	if errors.Is(err, release.ErrTooOld) && g.cfg.OnTooOld != nil {
		g.cfg.OnTooOld(m.ID)
	}

	return err
}

// admitRelease judges a peer by its latest run. Gossip still carries news of the run before for a while.
func (r *roster) admitRelease(m Member) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	refused, wasRefused := r.tooOld[m.ID]
	if refused.State == Alive && m.Epoch < refused.Epoch {
		return errEarlierRun
	}

	err := m.CheckRelease()
	if err == nil {
		if wasRefused {
			delete(r.tooOld, m.ID)
			r.refusals.Remove(m.ID)
		}

		return nil
	}

	k, isKnown := r.known[m.ID]
	if isKnown && m.Epoch < k.Epoch {
		return errEarlierRun
	}
	if isKnown && k.State == Alive { // it answers memberlist's probes in place of its earlier run
		r.setState(k, Failed)
	}

	m.State = Alive
	m.Since = time.Now()
	r.tooOld[m.ID] = m
	r.refuseLocked(m.ID, err.Error(), release.Remedy)

	return err
}
