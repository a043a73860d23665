package gate

import (
	"context"
	"fmt"
	"slices"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/show"
)

const callEndShow = group.Call[lb.Stream, bool](group.EndShow)

var errEncoderOutOfReach = fmt.Errorf("%w: the encoder may be at a peer that is cut off; stop that encoder", proxy.ErrUnknownShow)

// EndShow ends the show of a stream now, and disconnects its encoder. Whichever comes next begins a new show. The error
// is that of the log, or says that the encoder is out of reach. The peers that this one reaches have ended the show even then.
func (g *Gate) EndShow(ctx context.Context, stream lb.Stream) (hadEncoder bool, gaps group.Gaps, err error) {
	placement, _, _ := g.host.Balancer().Lookup(stream) // first, because a peer ends the encoder as soon as it hears of the row
	hasShow := g.shows.Latest(stream) != show.Show{}
	if !hasShow && !placement.Publishing { // a mistyped name must not look like a success
		return false, gaps, fmt.Errorf("%w: this peer knows no show of %s", lb.ErrNotFound, g.rules.RedactStream(stream).Short())
	}

	mayBeCutOff := hasShow && g.members.IsAnyMissing() // the leader then finds the stream at its origin
	if placement.Found() && !mayBeCutOff {
		return false, gaps, fmt.Errorf("%w: this stream reaches its origin without srsx, so it has no shows; publish it to a peer", lb.ErrNotFound)
	}

	isOutOfReach := placement.Publishing && g.members.IsAnyMissing() && !g.members.IsFed(ctx, stream)
	err = g.shows.Close(ctx, stream)

	asking, cancel := context.WithTimeout(ctx, renewalTime)
	defer cancel()

	replies, gaps := callEndShow.Collect(asking, g.config.Group.All(), stream)
	isReached := slices.ContainsFunc(replies, func(reply group.Reply[bool]) bool { return reply.Answer })

	if err == nil && isOutOfReach && !isReached {
		err = errEncoderOutOfReach
	}

	return placement.Publishing || isReached, gaps, err
}

// answerEndShow waits until the encoder is gone. Until then, its origin gives the last pictures to a new viewer.
func (g *Gate) answerEndShow(ctx context.Context, stream lb.Stream) (hadEncoder bool, _ error) {
	encoders := g.table.Publishers(stream)
	for _, e := range encoders {
		g.table.End(e.ID, proxy.ErrShowEnded)
	}

	hadGrace := g.host.HasGrace(stream)
	defer g.host.EndGrace(stream) // last, because an encoder may be lost just now

	for _, e := range encoders {
		err := g.table.AwaitEnd(ctx, e.ID)
		if err != nil {
			return false, err
		}
	}

	return len(encoders) > 0 || hadGrace, nil
}
