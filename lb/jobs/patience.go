package jobs

import "time"

const (
	// MaxPatience is the largest [Patience.Factor].
	MaxPatience = 4
	// patienceMemory stays below the minute of law 4.
	patienceMemory = 55 * time.Second
)

// Patience is the rule for timeouts that take silence for death: a verdict that proved wrong makes the next one
// slower. The zero value has seen no mistake. It reads no clock, and is not safe for concurrent use.
type Patience struct {
	factor int
	until  time.Time
}

// Factor returns what to multiply the timeout by, from 1 to [MaxPatience].
func (p *Patience) Factor(now time.Time) int {
	if !now.Before(p.until) {
		return 1
	}

	return p.factor
}

// Grow doubles the factor for 55 s. Call it when a verdict has proved wrong.
func (p *Patience) Grow(now time.Time) {
	p.factor = min(2*p.Factor(now), MaxPatience)
	p.until = now.Add(patienceMemory)
}

// Renew keeps the factor for another 55 s. Call it when only the factor has prevented a wrong verdict.
func (p *Patience) Renew(now time.Time) {
	p.factor = p.Factor(now)
	p.until = now.Add(patienceMemory)
}
