package srs

import (
	"context"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/uplink"
)

// workarounds implements [kind.Workarounds].
type workarounds struct {
	*Namer
	orphans

	channels Disposals
}

// NewWorkarounds implements [kind.WithWorkarounds].
func (Kind) NewWorkarounds(profiles kind.Profiles, dialer *uplink.Dialer) kind.Workarounds {
	return &workarounds{Namer: NewNamer(profiles, dialer)}
}

func (*workarounds) BeforePublish(ctx context.Context, c kind.Client, stream lb.Stream) {
	AwaitDisposal(ctx, c, stream)
}

func (w *workarounds) AfterPublish(origin lb.OriginID) func(context.Context) {
	return w.channels.Add(origin)
}
