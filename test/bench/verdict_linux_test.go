//go:build full

package bench

import "testing"

func TestVerdictExcludesRelaysThatLoseMedia(t *testing.T) {
	wanted := []target{{0.85, nginx}, {0.6, haproxy}}
	for name, test := range map[string]struct {
		by            map[string]float64
		loses         string
		verdict, cell string
	}{
		"all deliver": {map[string]float64{relaySrsx: 1, nginx: 2, haproxy: 2}, "", "met", "2.00 (0.50)"},
		"srsx loses":  {map[string]float64{nginx: 2, haproxy: 2}, relaySrsx, "MISSED", "2.00"},
		"nginx loses": {map[string]float64{relaySrsx: 1, haproxy: 2}, nginx, "met; nginx loses media", "loses media"},
		"too much":    {map[string]float64{relaySrsx: 2, haproxy: 2}, nginx, "MISSED", "loses media"},
		"one absent":  {map[string]float64{relaySrsx: 1, haproxy: 2}, "", "met", "absent"},
	} {
		t.Run(name, func(t *testing.T) {
			c := comparison{by: test.by, loses: map[string]bool{test.loses: true}, wanted: wanted}
			if got := c.verdict(); got != test.verdict {
				t.Errorf("verdict = %q; want %q", got, test.verdict)
			}
			if got := c.beside(nginx); got != test.cell {
				t.Errorf("nginx has %q; want %q", got, test.cell)
			}
		})
	}
}
