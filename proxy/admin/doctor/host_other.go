//go:build !linux

package doctor

// Host has checks only on Linux, the platform for production.
func Host(Needs) []Finding { return nil }
