//go:build long

package replicated_test

import "testing"

func TestTwoPeersRaceForTenThousandStreams(t *testing.T) { raceForStreams(t, 10_000) }
