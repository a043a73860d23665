package quality

import (
	"fmt"
	"math"
	"time"
)

// Times of a [status], in findings, of which there is one a second.
const (
	// A verdict of trouble outlasts its last finding by minHold. That doubles, up to maxHold, each time
	// that trouble returns within relapse.
	minHold = 15
	maxHold = 60
	relapse = 180

	// Findings in a row that it takes to change from one trouble to another, and to do so again.
	firstSwitch = 3
	laterSwitch = 15
)

// status turns the findings of each second into a verdict that does not flap. The zero value has none.
type status struct {
	Finding

	since    int64 // Unix time of the verdict
	calm     uint8 // findings since the last one of trouble
	hold     uint8 // how many of those end the trouble
	latest   uint8 // the rank of the last finding's verdict
	streak   uint8 // findings in a row that had it
	switched bool  // this trouble has followed another
	certain  bool  // the next finding needs no more evidence
}

// update takes a finding. It reports whether trouble has begun, changed or ended.
func (s *status) update(f Finding, now time.Time) (changed bool) {
	certain := s.certain
	s.certain = false

	if s.Verdict == "" {
		*s = status{Verdict: OK, since: now.Unix()}
	}
	if rank(f.Verdict) != s.latest {
		s.latest = rank(f.Verdict)
		s.streak = 0
	}
	s.streak = min(s.streak+1, laterSwitch)
	if s.calm < math.MaxUint8 {
		s.calm++
	}
	wasTrouble := s.Verdict.IsTrouble()
	isTrouble := f.Verdict.IsTrouble()
	if wasTrouble && isTrouble {
		s.calm = 0
	}
	isCertain := certain && !wasTrouble
	if !isCertain && !s.accepts(f.Verdict) {
		return false
	}
	if isTrouble && !wasTrouble {
		s.hold = min(2*s.hold, maxHold)
		if s.hold == 0 || s.calm > relapse {
			s.hold = minHold
		}
		s.calm = 0
	}
	changed = f.Verdict != s.Verdict
	if changed {
		s.switched = wasTrouble && isTrouble
		s.since = now.Unix()
	}
	s.Finding = f
	return changed && (wasTrouble || isTrouble)
}

// accepts reports whether the last finding replaces the verdict.
func (s *status) accepts(v Verdict) bool {
	wasTrouble := s.Verdict.IsTrouble()
	switch {
	case v == s.Verdict:
		return true
	case !v.IsTrouble():
		return !wasTrouble || s.calm >= s.hold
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
func (s *status) current() Finding {
	f := s.Finding
	if f.Verdict.IsTrouble() && s.calm >= windowSize/2 {
		f.Text += fmt.Sprintf(" That has not happened in the last %d s.", s.calm)
	}
	return f
}
