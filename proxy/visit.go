package proxy

import "time"

// Visit is one run of a channel on demand, from its first viewer until its last has left.
type Visit struct {
	ID    int64         `json:"id"`     // differs from that of earlier visits; 0: no visit is known
	OnAir time.Duration `json:"on_air"` // an origin has had the stream for at least this long
}
