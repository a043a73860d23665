//go:build !linux

package edge

import "context"

type loopGroup struct{}

func newLoopGroup() *loopGroup { return nil }

func (*Viewer) serveOnLoop(context.Context, Output, func(error)) bool { return false }
