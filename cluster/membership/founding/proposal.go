package founding

import (
	"crypto/sha1"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"uuid"
)

// maxPeers bounds the size of a received proposal.
const maxPeers = 64

// Proposal is one attempt to found a cluster of exactly these peers. Founder and Seq identify it: a
// founder never reuses a number.
type Proposal struct {
	Founder string   `json:"founder"`
	Seq     uint64   `json:"seq"`
	Peers   []string `json:"peers"` // ascending; the founder is the first
}

// Cluster derives the cluster's UUID from the proposal, so that all founders get the same one.
// It is of version 5, in the namespace of URLs (RFC 9562).
func (p Proposal) Cluster() string {
	name := p.Founder + "/" + strconv.FormatUint(p.Seq, 10) + "/" + strings.Join(p.Peers, ",")
	namespace := uuid.MustParse("6ba7b811-9dad-11d1-80b4-00c04fd430c8")
	sum := sha1.Sum(append(namespace[:], "srsx:cluster:"+name...))

	id := uuid.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x50 // the version
	id[8] = id[8]&0x3f | 0x80 // the variant
	return id.String()
}

func (p Proposal) is(q *Proposal) bool {
	return q != nil && p.Founder == q.Founder && p.Seq == q.Seq
}

func (p Proposal) includes(id string) bool { return slices.Contains(p.Peers, id) }

func (p Proposal) check() error {
	switch {
	case p.Seq == 0:
		return errors.New("proposal has no number")
	case len(p.Peers) == 0 || len(p.Peers) > maxPeers:
		return fmt.Errorf("proposal names %d peers; 1 to %d may found a cluster", len(p.Peers), maxPeers)
	case p.Founder != p.Peers[0] || p.Founder == "":
		return errors.New("founder of a proposal is not the first of its peers")
	}
	for i := 1; i < len(p.Peers); i++ {
		if p.Peers[i-1] >= p.Peers[i] {
			return errors.New("peers of a proposal are not in ascending order")
		}
	}
	return nil
}

// Kind is the type of a message.
type Kind string

// Kinds of a [Message].
const (
	Ask   Kind = "ask"   // by the founder: hold this proposal, and no other
	Check Kind = "check" // by a holder: confirm it or refuse it permanently
	Held  Kind = "held"  // I hold it
	Never Kind = "never" // I do not hold it and never will
)

// Message is a request or reply about one proposal.
type Message struct {
	Kind     Kind     `json:"kind"`
	Proposal Proposal `json:"proposal"`
	Reason   string   `json:"reason,omitempty"` // explains a Never to the operator
}

func (m Message) encode() []byte {
	b, err := json.Marshal(m)
	if err != nil {
		panic(err) // strings and numbers
	}
	return b
}

// maxReason bounds a received Reason, in bytes.
const maxReason = 200

func decodeMessage(b []byte) (Message, error) {
	var m Message
	if err := json.Unmarshal(b, &m); err != nil {
		return Message{}, fmt.Errorf("founding message: %w", err)
	}
	if !slices.Contains([]Kind{Ask, Check, Held, Never}, m.Kind) {
		return Message{}, fmt.Errorf("founding message of kind %q", m.Kind)
	}
	m.Reason = strings.ToValidUTF8(m.Reason[:min(len(m.Reason), maxReason)], "")
	return m, m.Proposal.check()
}
