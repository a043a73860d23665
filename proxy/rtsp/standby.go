package rtsp

import (
	"context"
	"fmt"
	"slices"
	"time"

	"srsx/proxy"
)

// A video wall sets up its cameras in advance, and sends PLAY when one is chosen. Until then the peer has only sent
// DESCRIBE to the origin, and gets no media.

// isOnStandby reports whether an admitted player has its SDP, and has not started.
func (c *client) isOnStandby() bool { return c.routes != nil && !c.request.Publish && !c.isStarted }

// refreshOrigin repeats a player's DESCRIBE if that is outdated. Origins close idle connections, and the stream may
// have moved or restarted.
func (c *client) refreshOrigin(ctx context.Context) error {
	origin := c.session.Origin()
	isGone := c.session.Targets().Role(origin.ID) == proxy.Gone

	if !isGone && time.Since(c.origin.dialedAt) < c.config.freshFor {
		return nil
	}

	if isGone {
		err := c.session.Recover(ctx, origin, proxy.ErrOriginLost)
		if err != nil {
			return err
		}
	}

	fresh, err := c.openOrigin(ctx, c.session)
	if err != nil {
		return err
	}

	_ = c.origin.conn.Close()
	c.origin = fresh

	if !slices.EqualFunc(c.media.tracks, fresh.media.tracks, hasSameDecoder) {
		return fmt.Errorf("%w: %w", errOtherTracks, proxy.ErrCodecChanged)
	}

	return nil
}
