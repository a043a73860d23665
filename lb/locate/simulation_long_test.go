//go:build long

package locate_test

import "testing"

func TestSimulationOfAMillionViewers(t *testing.T) { simulate(t, 100) }
