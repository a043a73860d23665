//go:build full && !linux

package real

import "testing"

func (s *show) newNetwork(t *testing.T) network {
	t.Fatal("a show with lines needs Linux")
	return network{}
}
