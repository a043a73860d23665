//go:build long

package founding

import "testing"

func TestAtMostOneClusterIsFoundedInManyRuns(t *testing.T) { interleaveEachCase(t, 5000) }
