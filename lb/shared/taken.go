package shared

import (
	"errors"
	"strings"

	"srsx/fsm"
)

// A peer from elsewhere takes a flushed Redis for a new one, if the fleet of that Redis is slow to write its
// items back. The peers of that fleet then keep what they have, and take nothing more from the log.

// broughtMark ends the value of a home that a peer's disk has founded, and not an operator's command.
const broughtMark = " (brought by a peer)"

// ErrTaken matches [lb.ErrUndecided].
var ErrTaken error = undecidedError{
	"this peer keeps its rules and stream keys, and takes no changes",
	errors.New("a peer of another fleet has filled its empty Redis"),
}

// isTakenFrom reports whether a peer of another fleet has made the log its home.
func (s *Store) isTakenFrom(own fsm.Tables, logged logState) bool {
	if s.config.Backend != Redis || hasHome(own, logged.id) || len(homesOf(own)) == 0 {
		return false
	}

	home, _ := logged.tables.Get(homeTable, logged.id)
	hasAnotherPast := len(homesNotIn(own, logged.tables)) > 1

	return strings.HasSuffix(home.Value, broughtMark) && hasAnotherPast
}

// CheckFleet returns [ErrTaken] while the log is that of another fleet.
func (s *Store) CheckFleet() error {
	if s.isTakenFrom(s.both()) {
		return ErrTaken
	}

	return nil
}
