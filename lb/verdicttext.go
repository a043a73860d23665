package lb

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
)

// The log has just a text for a verdict, so the codes are a part of that text. This file is the only one that reads it.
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

// DecodeVerdict reads a result of [Verdict.Encode]. A stored log may also have reasons without codes.
func DecodeVerdict(reason string) Verdict {
	var v Verdict
	if _, err := fmt.Sscanf(strings.TrimPrefix(reason, gonePrefix), codeFormat, &v.Fault, &v.Port); err != nil {
		if strings.HasPrefix(reason, gonePrefix) {
			return Verdict{Fault: FaultAlreadyGone, Text: reason}
		}

		return Verdict{Text: reason}
	}

	v.Text = strings.Replace(reason, fmt.Sprintf(codeFormat, v.Fault, uint8(v.Port)), "", 1)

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
