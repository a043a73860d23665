//go:build long

package redislog_test

import "testing"

func TestPeersRaceForTenThousandStreams(t *testing.T) { raceAndAgree(t, 10_000) }
