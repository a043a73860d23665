//go:build full

package peertest

// isStatic makes the second tier test the binary that users get, also where the race detector needs cgo.
const isStatic = true
