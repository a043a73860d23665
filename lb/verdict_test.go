package lb_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"srsx/lb"
)

func TestVerdictKeepsItsCodesAndTextInTheLog(t *testing.T) {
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
		if read := lb.DecodeVerdict(c.got.Encode()); c.got.Fault != c.want || c.got.Text != c.text || read != c.got {
			t.Errorf("%#v, and %#v from the log; want fault %d and the text %q in both", c.got, read, c.want, c.text)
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

func TestStoredReasonsAreRead(t *testing.T) {
	const gone = "lost together with another origin: "

	for reason, want := range map[string]lb.Verdict{
		"code 1.0: EOF":         {Fault: lb.FaultNoAnswer, Text: "EOF"},
		gone + "code 32.0: EOF": {Fault: lb.FaultAlreadyGone, Text: gone + "EOF"},
		"EOF":                   {Text: "EOF"},
		gone + "EOF":            {Fault: lb.FaultAlreadyGone, Text: gone + "EOF"},
	} {
		if got := lb.DecodeVerdict(reason); got != want {
			t.Errorf("%q is read as %#v; want %#v", reason, got, want)
		}
	}

	if got, want := (lb.Verdict{Fault: lb.FaultAlreadyGone, Text: "EOF"}).Encode(), gone+"code 32.0: EOF"; got != want {
		t.Errorf("stored %q; want %q", got, want)
	}
}
