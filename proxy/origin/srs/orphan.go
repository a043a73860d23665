package srs

import (
	"context"
	"errors"
	"net/url"
	"regexp"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
)

// A host that loses power closes no connection. SRS keeps its publishers for 5 to 30 s, and refuses their encoders
// meanwhile. The counters of its API move only every 3 s, so the quick way to see such a publisher is to play its stream.

var errGone = errors.New("that publisher has left already")

// plainPath matches the names that every SRS reads as it lists them.
var plainPath = regexp.MustCompile(`^[\w/-]+$`)

// orphans closes such publishers. The zero value is ready, and safe for concurrent use.
type orphans struct{ disposals Disposals }

// DropOrphan closes the publisher of a stream from [Kind.Streams], if it sees that no media comes. Otherwise it returns an
// error. It takes about two seconds, after which SRS accepts the next publisher.
func (o *orphans) DropOrphan(ctx context.Context, c kind.Client, s kind.Stream) error {
	api := c.Origin.Endpoints.API[0]
	publisher := "/api/v1/clients/" + url.PathEscape(s.Publisher) // one connection, so never a later publisher

	var answer struct{ Client struct{ Type string } }
	var hadBurst bool

	both, untilError := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		defer panics.Recover(func(reason error) { err = reason })

		err = c.JSON(untilError, api, publisher, &answer)
		if err == nil && answer.Client.Type == "" { // the list may be a second old
			return errGone
		}

		return err
	})
	both.Go(func() (err error) {
		defer panics.Recover(func(reason error) { err = reason })

		hadBurst, err = c.AwaitSilence(untilError, s, func(ctx context.Context) error { return c.JSON(ctx, api, publisher, new(struct{})) })

		return err
	})

	err := both.Wait()
	if err != nil {
		return err
	}

	// SRS holds a short burst back. No burst at all may also mean that it does not convert SRT or WebRTC.
	usesRTMP := answer.Client.Type == "fmle-publish" || answer.Client.Type == "flash-publish"
	isPlayable := usesRTMP && plainPath.MatchString(s.Path)
	if !isPlayable && !hadBurst {
		return kind.ErrUnplayable
	}

	awaitTurn := o.disposals.Add(c.Origin.ID)
	awaitTurn(ctx)

	err = c.Delete(ctx, api, publisher)
	time.Sleep(2 * disposalTime) // also after an error, because SRS may have got the request

	return err
}
