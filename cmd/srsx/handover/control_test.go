package handover

import (
	"errors"
	"testing"

	"srsx/proxy"
)

// The former process decides by the error's value whether a client must leave.
func TestReasonsOfAccessKeepTheirValueBetweenProcesses(t *testing.T) {
	for _, want := range []error{proxy.ErrKicked, proxy.ErrRevoked, proxy.ErrTokenRemoved, proxy.ErrEdgeRemoved, proxy.ErrLocked, proxy.ErrNextShow} {
		got := endRequest{Reason: want.Error()}.reason()
		if !errors.Is(got, want) {
			t.Errorf("%q arrives as an unknown reason", want)
		}
	}
}
