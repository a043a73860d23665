package fsm

import (
	"strings"
)

// Secret is the random value from which the peers of a cluster derive their keys.
type Secret [32]byte

// String hides the secret from logs and errors.
func (Secret) String() string { return "***" }

// GoString hides the secret from %#v.
func (Secret) GoString() string { return "fsm.Secret(***)" }

// Cluster is the identity of a cluster. It never changes.
type Cluster struct {
	ID     string // UUID
	Secret Secret
}

// Found sets the cluster's identity. Only the first Found has an effect.
type Found Cluster

func (c Found) apply(s *State) Result {
	if c.ID == "" || s.cluster.ID != "" {
		return Result{}
	}
	s.cluster = Cluster{ID: strings.Clone(c.ID), Secret: c.Secret}
	s.emit(Change{Kind: Founded})
	return Result{}
}

// Cluster returns the cluster's identity; ok is false before Found.
func (s *State) Cluster() (c Cluster, ok bool) { return s.cluster, s.cluster.ID != "" }
