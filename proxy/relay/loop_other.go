//go:build !linux

package relay

import "time"

type loopGroup struct{}

func newLoopGroup(time.Duration) *loopGroup { return nil }

func joinOnLoop(*loopGroup, [2]Side, func(End)) Relay { return nil }
