//go:build full

package agent_test

import (
	"testing"
)

// Not parallel: it measures the heap of the process.
func TestOriginsTakeLittleMemory(t *testing.T) { startWithManyOrigins(t, 1000) }
