// Package decide forwards to lb.
package decide

import "srsx/lb"

// Limits is lb.Limits.
type Limits = lb.Limits
