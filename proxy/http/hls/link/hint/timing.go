package hint

import "time"

const (
	// ttl is the least time for which a hint is fresh: far longer than a playlist window. Expiries move in steps of it.
	ttl = 6 * time.Hour
	// Lifetime is the longest time for which a hint is fresh.
	Lifetime = 2 * ttl
)
