package lb

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
)

// This file is the only one that reads the text of a verdict. The log has just a text for it, and peers up to 0.6.0 send
// no codes. They look at the start and the end of a text, so the codes go in between.
const (
	gonePrefix = "lost together with another origin: "
	codeFormat = "code %d.%d: " // fault and port
)

// Encode returns the verdict as a reason for the log.
func (v Verdict) Encode() string {
	text := fmt.Sprintf(codeFormat, v.Fault, uint8(v.Port)) + strings.TrimPrefix(v.Text, gonePrefix)
	if v.Has(FaultAlreadyGone) {
		return gonePrefix + text
	}

	return text
}

// DecodeVerdict reads a result of [Verdict.Encode], or the plain text of an older peer.
func DecodeVerdict(reason string) Verdict {
	var v Verdict
	if _, err := fmt.Sscanf(strings.TrimPrefix(reason, gonePrefix), codeFormat, &v.Fault, &v.Port); err != nil {
		return verdictOfOlderPeer(reason)
	}

	v.Text = strings.Replace(reason, fmt.Sprintf(codeFormat, v.Fault, uint8(v.Port)), "", 1)

	return v
}

func verdictOfOlderPeer(text string) Verdict {
	v := Verdict{Text: text}
	if text == "" {
		return v
	}

	cause := v.Summary()
	for fault, isMeant := range map[Fault]bool{
		FaultNoAnswer:    strings.HasPrefix(cause, "no answer") || cause == ErrSilentPort.Error() || cause == ErrFailsWithOthers.Error(),
		FaultStalled:     text == ErrStalled.Error(),
		FaultRefused:     strings.Contains(text, syscall.ECONNREFUSED.Error()),
		FaultTLS:         strings.Contains(text, "dial tls ") || strings.Contains(text, "it takes only TLS"),
		FaultAlreadyGone: strings.HasPrefix(text, gonePrefix),
	} {
		if isMeant {
			v.Fault |= fault
		}
	}

	for _, port := range HasURL.Protocols() {
		if strings.HasSuffix(text, SilentPortError{port}.Error()) {
			v.Fault |= FaultSilentPort
			v.Port = port
		}
	}

	return v
}

// Summary shortens the text, a chain of errors, to its last link.
func (v Verdict) Summary() string {
	text := strings.TrimSuffix(v.Text, "; "+ErrSeenDead.Error())
	if i := strings.LastIndex(text, ": "); i >= 0 {
		text = text[i+2:]
	}

	switch text {
	case "", context.DeadlineExceeded.Error(), os.ErrDeadlineExceeded.Error():
		return "no answer"
	case io.EOF.Error():
		return "connection closed"
	default:
		return text
	}
}
