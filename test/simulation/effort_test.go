//go:build !full

package simulation

// effort multiplies the number of seeds. The second tier plays five times as many.
const effort = 1
