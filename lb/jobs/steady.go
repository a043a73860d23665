package jobs

import "time"

var processStart = time.Now() //nolint:gochecknoglobals // a constant

// Steady returns a result of [time.Now] as if the wall clock had not been set since the process started. Use it
// before a time becomes a number, which loses the monotonic reading. The result has no meaning in another process.
func Steady(t time.Time) time.Time { return processStart.Add(t.Sub(processStart)) }
