//go:build full

package simulation

const effort = 5
