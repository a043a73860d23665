// Package apiview has values that both a peer and the Go client use. They are apart from the code that
// makes them, so that the client does not import that code.
package apiview

import (
	"fmt"
	"time"

	"srsx/lb"
)

// Grant says why a client was admitted. It holds no secret. Its JSON form is part of the API, and of the
// messages between peers and in a hot restart. The zero value means that the reason is not known: a peer that
// has since died has admitted the client.
type Grant struct {
	By     Basis     `json:"by,omitempty"`     // what has admitted the client, such as default, rule, signature or stream key
	Stream lb.Stream `json:"-"`                // a message has it beside the grant
	Rule   int       `json:"rule,omitempty"`   // the rule that has decided, counted from 1 in the list of that time
	KeyID  string    `json:"key_id,omitempty"` // the id of the stream key
	Token  string    `json:"token,omitempty"`  // digest of the API token of an event stream or a preview, or the start of that
	Edge   string    `json:"edge,omitempty"`   // digest of the token of the edge that the session comes from
	Until  time.Time `json:"until,omitzero"`   // when it stops admitting new clients; absent: never
}

// Basis is a way to be admitted.
type Basis string

// The ways to be admitted.
const (
	ByDefault   Basis = "default"    // nothing guards the stream
	ByRule      Basis = "rule"       // it admits the client's network, or all clients
	ByRuleKey   Basis = "rule key"   // one of a rule's keys
	BySignature Basis = "signature"  // a signed address
	ByStreamKey Basis = "stream key" // see package streamkey
	ByHook      Basis = "hook"       // only a hook has authenticated the client
	ByPreview   Basis = "preview"    // it needs no consent of the hooks
	ByToken     Basis = "token"      // a caller of the system API
	ByEdge      Basis = "edge"       // a pull whose edge checks its own viewers
	ByLink      Basis = "link"       // from an HLS playlist
	ByPublic    Basis = "public"     // the file is a part of a page, or the operator has declared its path public
	ByChannel   Basis = "channel"    // the configuration has this input or output
)

// IsAuthenticated reports whether the client has proved more than its address.
func (g Grant) IsAuthenticated() bool {
	return g.By != "" && g.By != ByDefault && g.By != ByRule && g.By != ByPublic
}

// HasExpired reports whether the credentials would no longer admit a new client.
func (g Grant) HasExpired() bool { return !g.Until.IsZero() && time.Now().After(g.Until) }

// IsKeyless reports whether the client was admitted without a key or signature. A hook's consent passes no lock.
func (g Grant) IsKeyless() bool { return g.By == ByDefault || g.By == ByRule || g.By == ByHook }

// IsForAll reports whether every client gets this grant, so that a shared cache may keep what it opens.
func (g Grant) IsForAll() bool { return g.By == ByDefault || g.By == ByPublic }

// Describe completes the words "admitted by".
func (g Grant) Describe() string {
	switch {
	case g.By == ByDefault:
		return "default, since no rule or stream key guards the stream"
	case g.By == ByPublic:
		return "its path, which is public"
	case g.By == ByStreamKey:
		return "stream key " + g.KeyID
	case g.By == ByRule:
		return fmt.Sprintf("rule %d", g.Rule)
	case g.By == ByRuleKey:
		return fmt.Sprintf("a key of rule %d", g.Rule)
	case g.Rule > 0:
		return fmt.Sprintf("%s, under rule %d", g.By, g.Rule)
	default:
		return string(g.By)
	}
}
