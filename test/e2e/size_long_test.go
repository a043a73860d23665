//go:build full && long

package e2e

// crowdSize returns the full size of a crowd. Without the build tag long it returns the small one.
func crowdSize(_, full int) int { return full }
