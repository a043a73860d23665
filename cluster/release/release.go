// Package release has the one check that refuses peers before 0.7.0. They would admit clients that today's
// guards refuse, and some cannot read the log.
package release

import (
	"errors"
	"fmt"
	"regexp"
)

// Remedy is the operator's next step after [ErrTooOld].
const Remedy = `see "From an older release" in docs/reference/upgrading.md`

// ErrTooOld matches the errors of [Check].
var ErrTooOld = errors.New("a release before 0.7.0")

// Announcement is what a peer tells about itself, by gossip or in Redis.
type Announcement struct {
	Name    string
	Version string // of the build; may be empty
	// LacksFields means that the message lacks something that 0.7.0 always sends.
	LacksFields bool
}

// oldVersion matches the versions that the releases before 0.7.0 give themselves: a number, or the commit of 0.3.0
// to 0.6.0. In Redis nothing else tells them from 0.7.0. It compares no numbers, because a packager may call
// 0.7.0 anything, such as v0.6.0-412-g7b0e9835.
var oldVersion = regexp.MustCompile(`^v?0\.[56]\.0(\+|$)|^v0\.1\.0-dev$|c098323|9223dad|f294de4|6ce90a8`)

// Check returns an error if the peer runs a release before 0.7.0.
func Check(a Announcement) error {
	if !a.LacksFields && !oldVersion.MatchString(a.Version) {
		return nil
	}

	peer := a.Name
	if a.Version != "" {
		peer += " (" + a.Version + ")"
	}

	// It says what to do, because it may be all that a log shows.
	return fmt.Errorf("peer %s runs %w: stop all such peers and start the new release on their data, or upgrade them to 0.7.0 first", peer, ErrTooOld)
}
