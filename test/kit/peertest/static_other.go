//go:build !full

package peertest

// isStatic is false, so that the binary shares its compiled packages with the tests.
const isStatic = false
