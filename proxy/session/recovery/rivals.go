package recovery

// A publisher may have to win its stream back: from a placement that players have made elsewhere, or from
// its own earlier connection.

// isStranded reports whether a publisher's stream is placed on an origin that no publisher feeds. That happens
// when players fail over from an origin that the publisher never lost.
func (s *Snapshot) isStranded() bool {
	return s.Request.Publish && s.isOvertaken() && !s.Placement.Publishing
}

// MayReclaim reports whether a recovery in the state [Stranded] is due.
func (s *Snapshot) MayReclaim() bool {
	return s.isStranded() && s.Held && s.Bytes > 0 && !s.wasMoved() && !s.isSuperseded()
}

// stranded brings the placement back, which interrupts no media. The origin may not be declared up yet. After the
// deadline the publisher has no targets, so it follows the players instead.
func (m *Machine) stranded(s *Snapshot, result error) {
	m.deadline = s.Memory.stranded.deadline

	switch {
	case s.Canceled, !s.MayReclaim():
		m.finish(nil)
	case m.Step == entering || m.Step == pausingBeforeRetry:
		m.begin(askingLeader, Action{Kind: AskLeader})
	case m.Step == askingLeader && result == nil && s.Own.IsUp:
		m.begin(reclaiming, Action{Kind: Reclaim})
	default:
		m.begin(pausingBeforeRetry, pause(s, recheckInterval))
	}
}

// returning finishes when the earlier publisher is gone, or has sent media: the origin then refuses the new one.
// Its caller bounds the time.
func (m *Machine) returning(s *Snapshot) {
	hasSent := m.silence > 0 && s.RivalSilence < m.silence+evictionPoll/2

	switch {
	case s.Canceled:
		m.finish(nil)
	case m.Step != evicting:
		m.begin(evicting, Action{Kind: Evict})
	case hasSent || s.RivalSilence == 0:
		m.finish(nil)
	default:
		m.silence = s.RivalSilence
		m.begin(pausingBeforeRetry, pause(s, evictionPoll))
	}
}
