package continuity

import "time"

// forecast bounds the numbers that a playlist can have reached. If its viewers' peer dies with the origin, no other
// peer knows the last number. Players skip a gap in the numbers, but stop when those go back.
type forecast struct {
	At   time.Time     `json:"at"`
	Next int           `json:"next"` // our first unused number then
	Pace time.Duration `json:"pace"` // no segment since has taken less, on average; 0: there is no forecast
}

// limit returns a number that is not in use at a time.
func (f forecast) limit(now time.Time) int {
	const early = 3 // segments, such as one that is open and a short one

	if f.Pace <= 0 {
		return 0
	}

	return f.Next + early + int(max(now.Sub(f.At), 0)/f.Pace)
}

// checked returns a forecast that holds for a playlist which has reached the number next. Each correction
// shortens the pace by at least a tenth, so that a show needs few.
func (f forecast) checked(w *window, next int, now time.Time) forecast {
	const minPace = 10 * time.Millisecond

	if next < f.limit(now) {
		return f
	}

	pace := w.pace()
	if f.Pace > 0 {
		pace = min(pace, f.Pace)
	}

	return forecast{At: now.Round(0), Next: next, Pace: max(pace*9/10, minPace)}
}

// pace returns the mean duration of the segments, which is above 0.
func (w *window) pace() time.Duration {
	return max(durationOf(w.Segments)/time.Duration(len(w.Segments)), time.Millisecond)
}
