// Package fsm is the state that peers agree on: the origins, the origin of each stream, and the
// commands that change both. It is a pure state machine: one writer, no locks, no clock, no
// randomness. Concurrent readers use a [Snapshot].
package fsm
