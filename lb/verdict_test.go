package lb_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"srsx/lb"
)

// The texts are those of 0.6.0.
func TestVerdictHasTheSameCodesAsAnOlderPeersText(t *testing.T) {
	const voters = "; a majority of the voters does not reach it"
	hangs := lb.VerdictOf(context.DeadlineExceeded)
	refused := fmt.Errorf("dial: %w", syscall.ECONNREFUSED)

	for _, c := range []struct {
		got  lb.Verdict
		want lb.Fault
		text string
	}{
		{lb.VerdictOf(io.EOF), 0, "EOF"},
		{lb.VerdictOf(fmt.Errorf("read: %w", os.ErrDeadlineExceeded)), lb.FaultNoAnswer, "read: i/o timeout"},
		{lb.VerdictOf(lb.ErrSilentPort), lb.FaultNoAnswer, "it accepts, but answers nothing"},
		{lb.VerdictOf(lb.ErrStalled), lb.FaultNoAnswer | lb.FaultStalled, "no answer to a health check, although its host answers"},
		{lb.VerdictOf(lb.SilentPortError{Port: lb.SRT}), lb.FaultSilentPort, "its srt port accepts connections, but answers nothing"},
		{lb.VerdictOf(&net.OpError{Op: "dial", Net: "tls", Addr: &net.TCPAddr{Port: 1}, Err: io.EOF}), lb.FaultTLS, "dial tls :1: EOF"},
		{lb.VerdictOf(lb.ErrFailsWithOthers).ConfirmedBy(lb.ErrSeenDead), lb.FaultNoAnswer, "other origins fail too" + voters},
		{hangs.ConfirmedBy(fmt.Errorf("%w; %w", refused, lb.ErrSeenDead)), lb.FaultRefused, "context deadline exceeded; dial: connection refused" + voters},
	} {
		if c.got.Fault != c.want || c.got != lb.DecodeVerdict(c.text) || c.got != lb.DecodeVerdict(c.got.Encode()) {
			t.Errorf("%#v, and %#v from the text; want fault %d in both, also from the log", c.got, lb.DecodeVerdict(c.text), c.want)
		}

		if stored := (lb.Verdict{Text: c.got.Encode()}); stored.Summary() != c.got.Summary() {
			t.Errorf("an older peer reads %q in the log; want %q", stored.Summary(), c.got.Summary())
		}
	}
}

func TestWordsDoNotDecideAVerdict(t *testing.T) {
	for _, v := range []lb.Verdict{lb.VerdictOf(errors.New("no answer")), {Fault: lb.FaultNoAnswer, Text: "other words"}} {
		if got := lb.DecodeVerdict(v.Encode()); got != v {
			t.Errorf("read %#v; want %#v", got, v)
		}
	}
}

func TestOlderPeerSeesThatAnOriginWasAlreadyGone(t *testing.T) {
	const prefix = "lost together with another origin: "
	stored := lb.Verdict{Fault: lb.FaultAlreadyGone, Text: "EOF"}.Encode()

	if !strings.HasPrefix(stored, prefix) || lb.DecodeVerdict(stored) != lb.DecodeVerdict(prefix+"EOF") {
		t.Errorf("stored %q, read as %#v; want the meaning of %q", stored, lb.DecodeVerdict(stored), prefix+"EOF")
	}
}
