package registration

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/apiview"
	"srsx/proxy/lru"
)

// Refusal is the last refusal of an origin that has not registered since.
type Refusal = apiview.Refusal

const (
	maxRefusals = 100
	refusalTTL  = 2 * time.Minute // SRS repeats its heartbeat every 10 s
)

// senderKey identifies an origin by its address and a name that it gives itself.
type senderKey struct {
	addr netip.Addr
	name string
}

// Refusals keeps the last refusal of each origin for operators, because SRS ignores the response.
// It is safe for concurrent use.
type Refusals struct {
	peer string
	last lru.Cache[senderKey, Refusal]
}

// NewRefusals returns an empty list for the peer with that name.
func NewRefusals(peer string) *Refusals {
	return &Refusals{peer, lru.New[senderKey, Refusal](maxRefusals)}
}

// Add records why a heartbeat was refused.
func (r *Refusals) Add(beat Heartbeat, from netip.Addr, err error) Refusal {
	refusal := Refusal{
		Peer: r.peer, DeviceID: Printable(beat.DeviceID), Server: Printable(beat.Server), IP: Printable(beat.IP),
		Client: from, Reason: Printable(err.Error()), Remedy: remedyOf(err), At: time.Now(),
	}
	r.last.Add(senderKey{from, beat.Name()}, refusal)
	return refusal
}

// Remove forgets the refusal of an origin that has registered.
func (r *Refusals) Remove(beat Heartbeat, from netip.Addr) {
	r.last.Remove(senderKey{from, beat.Name()})
}

// Recent returns the refusals of the last two minutes.
func (r *Refusals) Recent() []Refusal {
	return slices.DeleteFunc(r.last.Values(), func(refusal Refusal) bool { return time.Since(refusal.At) > refusalTTL })
}

func refuse(status int, reason string) error { return proxy.Refusal{Status: status, Reason: reason} }

func badField(name, what string) error { return refuse(http.StatusBadRequest, "field "+name+" "+what) }

// remedyError adds advice for the operator to an error.
type remedyError struct {
	error

	remedy string
}

func (e remedyError) Unwrap() error { return e.error }

// WithRemedy adds the [Refusal.Remedy] to an error. It returns nil for nil.
func WithRemedy(err error, remedy string) error {
	if err == nil {
		return nil
	}
	return remedyError{err, remedy}
}

func remedyOf(err error) string {
	if known, ok := errors.AsType[remedyError](err); ok {
		return known.remedy
	}
	switch {
	case errors.Is(err, lb.ErrLimit):
		return "raise limits.origins in the configuration file"
	case errors.Is(err, lb.ErrDuplicateOrigin):
		return "give each origin its own server_id in srs.conf, or remove the old one with srsx origin remove"
	case proxy.APIStatus(err) == http.StatusServiceUnavailable, errors.Is(err, context.DeadlineExceeded):
		return "the next heartbeat retries; if that fails too, run srsx doctor"
	default:
		return "check the heartbeat section of srs.conf"
	}
}
