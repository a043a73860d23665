package session

import "time"

const (
	// maxHold bounds what a playlist's durations can make a session wait for.
	maxHold = time.Hour
	// slowestReload is how much longer than a segment a player may take to reload its playlist.
	slowestReload = 5 * time.Second
)
