//go:build long

package locate_test

import "testing"

func TestSimulationOfAMillionViewers(t *testing.T) {
	for name, s := range map[string]scenario{
		"steady":             {peers: 3},
		"crowd":              {peers: 3, crowd: 0.2},
		"crowd at ten peers": {peers: 10, crowd: 0.2},
		"guarded":            {peers: 3, guarded: true},
	} {
		t.Run(name, func(t *testing.T) { simulate(t, s, 100) })
	}
}
