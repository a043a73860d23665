package admin

import (
	"fmt"
	"slices"

	"srsx/lb"
)

// drawbackOf says why an eligible origin comes after others whatever its score, or returns "".
func drawbackOf(c lb.Candidate) string {
	switch {
	case c.Full:
		return fmt.Sprintf("nearly full (%s at %.0f%%)", c.Tightest, 100*c.Fullness)
	case c.Far && c.RoundTripMS == 0:
		return "not known to be near"
	case c.Far:
		return fmt.Sprintf("far away (%d ms)", c.RoundTripMS)
	case c.Busy:
		return fmt.Sprintf("busier than the others (%s at %.0f%%)", c.Tightest, 100*c.Fullness)
	default:
		return ""
	}
}

// amongEligible continues "would go to ORIGIN, " with how that origin compares to the other eligible ones.
func amongEligible(chosen lb.Candidate, eligible []lb.Candidate, pool string, nameOf func(lb.OriginID) string) string {
	var passedOver []string
	near := 0
	for _, c := range eligible {
		if !c.Far {
			near++
		}
		if c.Full != chosen.Full || c.Far != chosen.Far || c.Busy != chosen.Busy {
			passedOver = append(passedOver, nameOf(c.Origin)+" is "+drawbackOf(c))
		}
	}
	var text string
	switch {
	case near == len(eligible):
		text = fmt.Sprintf("the least loaded of %d origins%s", near, inPool(pool))
	case near == 1:
		text = fmt.Sprintf("the nearest origin%s (%d ms)", inPool(pool), chosen.RoundTripMS)
	default:
		text = fmt.Sprintf("the least loaded of %d near origins%s", near, inPool(pool))
	}
	if len(passedOver) > 0 {
		text += "; " + firstFew(passedOver)
	}
	return text
}

// isNearerThanOthers reports whether distance speaks for an origin.
func isNearerThanOthers(id lb.OriginID, candidates []lb.Candidate) bool {
	isNear := slices.ContainsFunc(candidates, func(c lb.Candidate) bool { return c.Origin == id && c.Reason == "" && !c.Far })
	return isNear && slices.ContainsFunc(candidates, func(c lb.Candidate) bool { return c.Far })
}
