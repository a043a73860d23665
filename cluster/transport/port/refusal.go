package port

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Reasons for a refusal. Both sides get an error that matches the same one.
var (
	ErrOtherCluster = errors.New("peer is of another cluster")
	ErrUntrusted    = errors.New("peer is not trusted")
	ErrIncompatible = errors.New("peer speaks another version of the cluster port")
	ErrWrongNode    = errors.New("peer has an unexpected node id")
	ErrFenced       = errors.New("raft is fenced off")
	ErrUnserved     = errors.New("no service for this kind of connection")
	ErrTooMany      = errors.New("too many connections")
	ErrUnknownHost  = errors.New("host has no cluster key, and is not named in -retry-join")
)

// refusalCode is the wire form of a reason. The numbers must never change.
type refusalCode byte

const codeOK refusalCode = 0

const maxRefusalText = 300 // bytes

// reasons are in the order of their codes, from 1.
func reasons() []error {
	return []error{ErrOtherCluster, ErrUntrusted, ErrIncompatible, ErrWrongNode, ErrFenced, ErrUnserved, ErrTooMany, ErrUnknownHost}
}

// refusal is an error that is sent to the other side.
type refusal struct {
	reason error
	detail string
	remote bool // it came from the other side
	// isReported means that the owner of Config.CheckNode logs it.
	isReported bool
}

func refuse(reason error, format string, args ...any) *refusal {
	return &refusal{reason: reason, detail: fmt.Sprintf(format, args...)}
}

func (r *refusal) Error() string {
	text := r.reason.Error()
	if r.remote {
		text = "refused by the peer: " + text
	}
	if r.detail != "" {
		text += ": " + r.detail
	}
	return text
}

func (r *refusal) Unwrap() error { return r.reason }

func (r *refusal) message() (refusalCode, []byte) {
	code := slices.Index(reasons(), r.reason)
	if code < 0 {
		code = len(reasons()) // must not become codeOK
	}
	return refusalCode(code + 1), []byte(r.detail[:min(len(r.detail), maxRefusalText)])
}

// refusalOf decodes a refusal. The text is untrusted, so control characters are removed.
func refusalOf(code refusalCode, text []byte) *refusal {
	r := &refusal{reason: fmt.Errorf("reason %d, unknown to this version", code), remote: true}
	if i := int(code) - 1; i >= 0 && i < len(reasons()) {
		r.reason = reasons()[i]
	}
	text = text[:min(len(text), maxRefusalText)]
	r.detail = strings.Map(func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return -1
	}, strings.ToValidUTF8(string(text), ""))
	return r
}
