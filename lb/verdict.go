package lb

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
)

// Fault is a set of codes that say how an origin has failed. The values travel between peers, so a new one goes last.
type Fault uint16

// A failure may have several codes, or none.
const (
	FaultNoAnswer    Fault = 1 << iota // it may hang, so a heartbeat does not bring it up
	FaultStalled                       // its host answers, so it may only be busy
	FaultSilentPort                    // one port answers nothing, while others may work
	FaultRefused                       // its host runs, and a port is closed
	FaultTLS                           // a handshake has failed, or it takes only TLS
	FaultAlreadyGone                   // it was lost before streams failed over to it, so they are no suspects
)

// Verdict says why an origin is suspected or down. Code decides by the fault, and the text is for people.
type Verdict struct { //nolint:errname // the glossary's word
	Fault Fault    `json:"fault,omitempty"`
	Port  Protocol `json:"port,omitempty"` // with FaultSilentPort
	Text  string   `json:"text,omitempty"`
}

func (v Verdict) Error() string { return v.Text }

// Has reports whether the verdict has a code.
func (v Verdict) Has(f Fault) bool { return v.Fault&f != 0 }

// VerdictOf finds the codes of a failed dial or probe, from the types in its chain.
func VerdictOf(err error) Verdict {
	v, _ := errors.AsType[Verdict](err)
	v.Text = err.Error()

	if silent, ok := errors.AsType[SilentPortError](err); ok {
		v.Fault |= FaultSilentPort
		v.Port = silent.Port
	}

	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		v.Fault |= FaultNoAnswer
	}

	if errors.Is(err, syscall.ECONNREFUSED) {
		v.Fault |= FaultRefused
	}

	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Net == "tls" {
		v.Fault |= FaultTLS
	}

	return v
}

// ConfirmedBy joins a suspicion and the failed probe that followed it. The probe says whether the origin hangs, unless
// only the voters have probed: they do not tell how it failed.
func (v Verdict) ConfirmedBy(probe error) Verdict {
	if probe != ErrSeenDead { //nolint:errorlint // wrapped, it follows this peer's own result
		v.Fault &^= FaultNoAnswer
	}

	return Verdict{Fault: v.Fault | VerdictOf(probe).Fault, Port: v.Port, Text: v.Text + "; " + probe.Error()}
}
