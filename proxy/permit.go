package proxy

import (
	"srsx/lb"
)

// Permit proves that the gate has let a client through. Each function that connects to an origin for a client, or
// reads a cache, a kept segment or a folder, takes one, or takes the [Session] that holds one. It is immutable.
//
// The gate is in package routing. What passes without its checks has a constructor that names the reason, and
// test/arch lists the files that may call each.
type Permit struct {
	grant   Grant // has the stream
	show    string
	publish bool
}

// IssuePermit is for the gate alone, after its checks. See [Permit.Show] for show.
func IssuePermit(grant Grant, publish bool, show string) *Permit {
	return &Permit{grant: grant, publish: publish, show: show}
}

// PullPermit lets this peer fetch a stream for viewers that each have a permit of their own.
func PullPermit(stream lb.Stream) *Permit { return &Permit{grant: Grant{By: ByEdge, Stream: stream}} }

// ChannelPermit is for the inputs and the output of a channel, which the configuration allows.
func ChannelPermit(stream lb.Stream, publish bool) *Permit {
	return &Permit{grant: Grant{By: ByChannel, Stream: stream}, publish: publish}
}

// LinkPermit is for a viewer that a peer has admitted before, as a signed link or its session shows. It stands for the
// credentials of one stream. The gate still checks the viewer's network, and all else that its request may mean.
func LinkPermit(stream lb.Stream) *Permit { return &Permit{grant: Grant{By: ByLink, Stream: stream}} }

// ResumedPermit is for a client that proves a session which began at another peer, or before a restart.
func ResumedPermit(grant Grant, publish bool) *Permit { return &Permit{grant: grant, publish: publish} }

var (
	probePermit     = &Permit{}                            //nolint:gochecknoglobals // a constant
	unguardedPermit = &Permit{grant: Grant{By: ByDefault}} //nolint:gochecknoglobals // a constant
)

// ProbePermit lets this peer ask an origin on its own behalf. No client gets the body of the answer.
func ProbePermit() *Permit { return probePermit }

// UnguardedPermit is that of every viewer while no rule, key or hook guards playing.
func UnguardedPermit() *Permit { return unguardedPermit }

// Grant returns the stream, and why the client was admitted. It is zero for a nil permit.
func (p *Permit) Grant() Grant {
	if p == nil {
		return Grant{}
	}

	return p.grant
}

// Show returns the text of the show at the time of the admission; see package show. It is empty for a stream that is
// open to all, and where the show is not known. A publisher's permit names the show that it sends.
func (p *Permit) Show() string { return p.show }

// IsLink reports whether the permit is a [LinkPermit]. p may be nil.
func (p *Permit) IsLink() bool { return p != nil && p.grant.By == ByLink }

// IsComplete reports whether the gate has nothing left to check. p may be nil.
func (p *Permit) IsComplete() bool { return p != nil && !p.IsLink() }

// IsFor reports whether the permit names a stream and a direction.
func (p *Permit) IsFor(stream lb.Stream, publish bool) bool {
	return p.grant.Stream == stream && p.publish == publish
}

// Require panics if there is no permit. That is a bug, and ends the one session; see package panics.
func (p *Permit) Require() {
	if p == nil {
		panic("proxy: a request to an origin without a permit")
	}
}

// RequireViewer is Require for the read of a cache or a folder, which neither a probe nor a publisher may do.
func (p *Permit) RequireViewer() {
	if p == nil || p == probePermit || p.publish {
		panic("proxy: a read of media without a viewer's permit")
	}
}
