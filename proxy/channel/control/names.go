package control

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

// ErrReserved refuses or ends a publisher that uses the name of a channel.
var ErrReserved = fmt.Errorf("%w%.0w", proxy.Refusal{
	Status: http.StatusForbidden, Reason: "this stream is a channel: publish to one of its inputs",
}, proxy.ErrForbidden)

// Stem returns the part of a name that all origins tell apart. To SRS before 7.0.109, show, show.1 and
// show.2 are one stream, so a channel reserves all names with its stem.
func Stem(s lb.Stream) lb.Stream {
	s = identify.Decoded(s)
	s.Name, _, _ = strings.Cut(s.Name, ".")
	return s
}

// HasChannels reports whether any name is reserved.
func (c *Controller) HasChannels() bool { return !c.catalog.now().isEmpty() }

// IsChannel reports whether any peer has a channel of a name.
func (c *Controller) IsChannel(name lb.Stream) bool { return c.catalog.now().has(name) }

// CheckPublisher returns an error if an origin may take a client for the publisher of a channel.
func (c *Controller) CheckPublisher(r proxy.Request) error {
	s := c.catalog.now()
	if s.isEmpty() || !r.Publish {
		return nil
	}
	if r.Unclear != nil {
		return fmt.Errorf("%w: %w", proxy.ErrForbidden, r.Unclear)
	}
	for _, stream := range slices.Concat([]lb.Stream{r.Stream, r.AsWritten()}, r.Aliases, r.Forms) {
		for _, vhost := range append([]string{stream.VHost}, r.Unlisted...) {
			stream.VHost = vhost
			if _, isReserved := s.byStem[Stem(stream)]; isReserved {
				return ErrReserved
			}
		}
	}
	return nil
}
