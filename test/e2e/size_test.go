//go:build full && !long

package e2e

// crowdSize returns the small size of a crowd. With the build tag long it returns the full one.
func crowdSize(small, _ int) int { return small }
