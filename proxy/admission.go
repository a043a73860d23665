package proxy

import (
	"context"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/apiview"
	"srsx/proxy/gate/permits"
)

// Admission decides which clients may publish and play. It runs before a stream is placed.
type Admission interface {
	// Decides reports whether Admit may refuse publishers, or else players.
	Decides(publish bool) bool
	// Admit returns nil, or an error that wraps [ErrForbidden] or [ErrNoDecision]. confirmed is
	// false if the client passes unchecked.
	Admit(ctx context.Context, id uint64, r Request) (confirmed bool, err error)
	// Left is called once when an admitted session ends. It must not block.
	Left(id uint64, r Request, used Usage)
}

// Usage is what a session has used when it ends.
type Usage struct {
	BytesIn  int64 // of media, from a publisher
	BytesOut int64 // of media, to a player
	Duration time.Duration
}

// Permit proves that the gate has let a client through.
type Permit = permits.Permit

// Admitted is what upstream has decided about the client of an edge with a token.
type Admitted struct {
	Grant  Grant
	Show   string      // see [Permit.Show]
	Hooked []lb.Stream // that its hooks have admitted the client to
}

// Grant says why a client was admitted.
type Grant = apiview.Grant

// Basis is a way to be admitted.
type Basis = apiview.Basis

// The ways to be admitted; see package apiview.
const (
	ByDefault   = apiview.ByDefault
	ByRule      = apiview.ByRule
	ByRuleKey   = apiview.ByRuleKey
	BySignature = apiview.BySignature
	ByStreamKey = apiview.ByStreamKey
	ByHook      = apiview.ByHook
	ByPreview   = apiview.ByPreview
	ByToken     = apiview.ByToken
	ByEdge      = apiview.ByEdge
	ByLink      = apiview.ByLink
	ByPublic    = apiview.ByPublic
	ByChannel   = apiview.ByChannel
)

// ErrTooEarly answers an HLS viewer that keeps its admission for a show which has not begun.
var ErrTooEarly = Refusal{Status: http.StatusNotFound, Reason: "the stream is not published"}
