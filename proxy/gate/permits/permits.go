// Package permits has the type of a permit, and the few permits that need no check by the gate. Each of these names its
// reason, and test/arch lists the files that may ask for it. Only package gate can admit a client.
package permits

import (
	"srsx/lb"
	"srsx/proxy/apiview"
	"srsx/proxy/gate/internal/mint"
)

// Permit proves that the gate has let a client through.
type Permit = mint.Permit

// Pull lets this peer fetch a stream for viewers that each have a permit of their own.
func Pull(stream lb.Stream) *Permit {
	return mint.New(mint.Terms{Kind: mint.Admitted, Grant: apiview.Grant{By: apiview.ByEdge, Stream: stream}})
}

// Channel is for the inputs and the output of a channel, which the configuration allows.
func Channel(stream lb.Stream, publish bool) *Permit {
	return mint.New(mint.Terms{Kind: mint.Admitted, Grant: apiview.Grant{By: apiview.ByChannel, Stream: stream}, Publish: publish})
}

// Link is for a viewer that a peer has admitted before, as a signed link or its session shows. It stands for the
// credentials of one stream. The gate still checks the viewer's network, and all else that its request may mean.
func Link(stream lb.Stream) *Permit {
	return mint.New(mint.Terms{Kind: mint.Unread, Grant: apiview.Grant{By: apiview.ByLink, Stream: stream}})
}

// Resumed is for a client that proves a session which began at another peer, or before a restart.
func Resumed(grant apiview.Grant, publish bool) *Permit {
	return mint.New(mint.Terms{Kind: mint.Unread, Grant: grant, Publish: publish})
}

//nolint:gochecknoglobals // constants
var (
	probe     = mint.New(mint.Terms{Kind: mint.Unread})
	unguarded = mint.New(mint.Terms{Kind: mint.Unguarded, Grant: apiview.Grant{By: apiview.ByDefault}})
)

// Probe lets this peer ask an origin on its own behalf. No client gets the body of the answer.
func Probe() *Permit { return probe }

// Unguarded is that of every viewer while no rule, key or hook guards playing.
func Unguarded() *Permit { return unguarded }
