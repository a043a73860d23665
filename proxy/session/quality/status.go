package quality

import (
	"fmt"
	"time"
)

const (
	// A verdict of trouble outlasts its last finding by minHold. That doubles, up to maxHold, each time
	// that trouble returns within relapseTime.
	minHold     = 15 * time.Second
	maxHold     = time.Minute
	relapseTime = 2 * time.Minute

	// Findings in a row that it takes to change from one trouble to another, and to do so again.
	firstSwitch = 3
	laterSwitch = 15
)

// status turns the findings of each second into a verdict that does not flap. The zero value has none.
type status struct {
	Finding

	since     time.Time
	confirmed time.Time // when the last finding of trouble was
	hold      time.Duration

	rival    Verdict // differs from the verdict, and was found in the last seconds
	streak   uint8   // how many those are
	switched bool    // this trouble has followed another
}

// update takes a finding. It reports whether trouble has begun, changed or ended.
func (s *status) update(f Finding, now time.Time) (changed bool) {
	if f.Verdict != s.rival {
		s.rival = f.Verdict
		s.streak = 0
	}
	s.streak = min(s.streak+1, laterSwitch)
	wasTrouble := s.Verdict.IsTrouble()
	isTrouble := f.Verdict.IsTrouble()
	if !s.accepts(f.Verdict, now) {
		switch {
		case s.Verdict == "":
			s.Verdict = OK
			s.since = now
		case wasTrouble && isTrouble:
			s.confirmed = now
		}
		return false
	}
	changed = f.Verdict != s.Verdict
	if isTrouble && !wasTrouble {
		s.hold = min(2*s.hold, maxHold)
		if s.hold == 0 || now.Sub(s.since) > relapseTime {
			s.hold = minHold
		}
	}
	if changed {
		s.switched = wasTrouble && isTrouble
		s.since = now
	}
	if isTrouble {
		s.confirmed = now
	}
	s.Finding = f
	return changed && (wasTrouble || isTrouble)
}

// accepts reports whether a finding replaces the verdict.
func (s *status) accepts(v Verdict, now time.Time) bool {
	wasTrouble := s.Verdict.IsTrouble()
	switch {
	case v == s.Verdict:
		return true
	case !v.IsTrouble():
		return !wasTrouble || now.Sub(s.confirmed) >= s.hold
	case !wasTrouble && v == CannotTell: // more evidence may come
		return s.streak >= firstSwitch
	case !wasTrouble, s.Verdict == CannotTell:
		return true
	case s.switched, v == CannotTell:
		return s.streak >= laterSwitch
	default:
		return s.streak >= firstSwitch
	}
}

// current returns the verdict, and says so if its cause has not been seen lately.
func (s *status) current(now time.Time) Finding {
	f := s.Finding
	calm := now.Sub(s.confirmed)
	if f.Verdict.IsTrouble() && calm > 2*time.Second {
		f.Text += fmt.Sprintf(" It has been well for at least %.0f s since.", calm.Seconds())
	}
	return f
}
