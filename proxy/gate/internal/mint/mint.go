// Package mint makes permits. Only the gate can import it, and no other package can fill a [Permit].
package mint

import (
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/apiview"
)

// Permit proves that the gate has let a client through. Each function that connects to an origin for a client, or
// reads a cache, a kept segment or a folder, takes one, or takes the session that holds one. It is immutable.
// The zero value permits nothing.
type Permit struct{ terms Terms }

// Terms are the content of a permit.
type Terms struct {
	Kind    Kind
	Grant   apiview.Grant // has the stream
	Aliases []lb.Stream   // further names that the gate has checked
	Publish bool
	Show    string    // see [Permit.Show]
	Checked time.Time // when the client has last shown its credentials to this process; zero: never
}

// Kind says what a permit opens.
type Kind int

// The kinds of permits.
const (
	// Admitted opens its stream.
	Admitted Kind = iota + 1
	// Unguarded opens each stream.
	Unguarded
	// Unread reaches an origin or the gate, but reads no cache and no folder.
	Unread
)

// New returns a permit.
func New(terms Terms) *Permit { return &Permit{terms} }

// TermsOf returns the content of a permit.
func TermsOf(p *Permit) Terms { return p.terms }

// Grant returns the stream, and why the client was admitted. It is zero for a nil permit.
func (p *Permit) Grant() apiview.Grant {
	if p == nil {
		return apiview.Grant{}
	}

	return p.terms.Grant
}

// Show returns the text of the show at the time of the admission; see package show. It is empty for a stream that is
// open to all, and where the show is not known. A publisher's permit names the show that it sends.
func (p *Permit) Show() string { return p.terms.Show }

// IsLink reports whether the permit stands for a signed link. p may be nil.
func (p *Permit) IsLink() bool { return p.isValid() && p.terms.Grant.By == apiview.ByLink }

// IsComplete reports whether the gate has nothing left to check. p may be nil.
func (p *Permit) IsComplete() bool { return p.isValid() && !p.IsLink() }

// IsFor reports whether the permit names a stream and a direction. p may be nil.
func (p *Permit) IsFor(stream lb.Stream, publish bool) bool {
	return p.isValid() && p.terms.Grant.Stream == stream && p.terms.Publish == publish
}

func (p *Permit) isValid() bool { return p != nil && p.terms.Kind != 0 }

// Require panics if there is no permit, or an empty one. That is a bug, and ends the one session; see package panics.
func (p *Permit) Require() {
	if !p.isValid() {
		panic("proxy: a request to an origin without a permit")
	}
}

// RequireViewer is Require for the read of a cache or a folder, which only a viewer of that stream may do.
func (p *Permit) RequireViewer(stream lb.Stream) {
	if !p.MayRead(stream) {
		panic("proxy: a read of media without the permit of a viewer of that stream")
	}
}

// MayRead reports whether RequireViewer would return. p may be nil.
func (p *Permit) MayRead(stream lb.Stream) bool {
	if p == nil || p.terms.Publish {
		return false
	}

	switch p.terms.Kind {
	case Unguarded:
		return true
	case Admitted:
		return p.terms.Grant.Stream == stream || slices.Contains(p.terms.Aliases, stream)
	default:
		return false
	}
}
