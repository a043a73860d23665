package proxy

import (
	"io"
	"time"
)

// Usage is what a session has used when it ends.
type Usage struct {
	BytesIn  int64 // of media, from a publisher
	BytesOut int64 // of media, to a player
	Duration time.Duration
}

// IdleError is the normal end of a session that has outlived its client's last request by this time,
// as those of HLS do. That time is no part of the session's duration.
type IdleError time.Duration

func (e IdleError) Error() string { return "no request for " + time.Duration(e).String() }

// Unwrap returns [io.EOF].
func (IdleError) Unwrap() error { return io.EOF }
