package store

import (
	"errors"
	"fmt"
)

var (
	// ErrLocked means that another process uses the directory.
	ErrLocked = errors.New("in use by another process")

	// ErrDamaged means that a file is corrupt or missing.
	ErrDamaged = errors.New("damaged")
)

// recoveryAdvice does not suggest removing only the damaged file. A peer that retains its identity
// but forgets a vote or entries can make the cluster lose committed data.
const recoveryAdvice = "move this peer's whole data directory away and restart it, to join as a new peer " +
	"(then remove the old one with force-leave); where no other peer has the state, restore a saved snapshot"

func damaged(path string, cause error) error {
	return fmt.Errorf("%s is %w: %w; %s", path, ErrDamaged, cause, recoveryAdvice)
}
