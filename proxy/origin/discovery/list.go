package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"srsx/lb"
	"srsx/proxy/origin/kind"
)

const maxDecoding = 16 // lists at once

// HasNoList reports whether an error of [Finder.List] will last until a configuration changes.
func HasNoList(err error) bool {
	return errors.Is(err, kind.ErrUnsupported) || errors.Is(err, kind.ErrUnauthorized) || errors.Is(err, kind.ErrTooLarge)
}

// Listing is an origin's answer about its streams.
type Listing struct {
	Server, Service string // as in its heartbeat; empty from an old SRS

	// Publishers has the origin's id of the connection that publishes each stream, which may be empty.
	Publishers map[lb.Stream]string
	// Entries has the same streams with the origin's own names.
	Entries map[lb.Stream]kind.Stream

	publishers []publisher
	sources    sources
}

// publisher is one connection that publishes to an origin.
type publisher struct {
	stream lb.Stream
	client string // the origin's id of it; may be empty
	idle   bool   // there is no connection; see [kind.Stream]
}

// Streams returns the streams that have a publisher, through srsx or not.
func (l Listing) Streams() []lb.Stream { return streamsOf(withoutIdle(l.publishers)) }

// Idle returns the streams that the origin can play without a publisher.
func (l Listing) Idle() map[lb.Stream]bool {
	idle := make(map[lb.Stream]bool)
	for _, pub := range l.publishers {
		if pub.idle {
			idle[pub.stream] = true
		}
	}
	return idle
}

func withoutIdle(publishers []publisher) []publisher {
	return slices.DeleteFunc(slices.Clone(publishers), func(pub publisher) bool { return pub.idle })
}

func streamsOf(publishers []publisher) []lb.Stream {
	streams := make([]lb.Stream, len(publishers))
	for i, pub := range publishers {
		streams[i] = pub.stream
	}
	return streams
}

// Recent returns an origin's answer or error of at most a second ago, and otherwise asks it, for at most 3 s.
// All callers share the result, so do not change it.
func (f *Finder) Recent(ctx context.Context, o lb.Origin) (Listing, error) {
	return f.views.recent(ctx, o, func(ctx context.Context) (Listing, error) { return f.fetch(ctx, o, false) })
}

// List asks an origin for its streams now. One that [splitByToken] finds gets our name for it.
func (f *Finder) List(ctx context.Context, o lb.Origin) (Listing, error) {
	listing, err := f.list(ctx, o, false)
	ours, _ := f.publishedOn(o.ID)
	split := splitByToken(listing.Streams(), ours)
	for i, pub := range listing.publishers {
		listing.publishers[i].stream = cmp.Or(split[pub.stream], pub.stream)
	}
	return listing, err
}

// list returns a fresh answer, whose field publishers the caller may change.
func (f *Finder) list(ctx context.Context, o lb.Origin, keepAlive bool) (Listing, error) {
	listing, err := f.views.next(ctx, o, func(ctx context.Context) (Listing, error) { return f.fetch(ctx, o, keepAlive) })
	listing.publishers = slices.Clone(listing.publishers)

	return listing, err
}

func (f *Finder) fetch(ctx context.Context, o lb.Origin, keepAlive bool) (Listing, error) {
	isUpstreamPeer := o.Static && o.Incarnation.Service == "upstream"
	if isUpstreamPeer {
		return Listing{}, kind.ErrUnsupported
	}

	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	client := kind.Client{
		Origin: o, Credentials: kind.Credentials(f.config.Credentials(o)), Transport: f.config.Transport, KeepAlive: keepAlive, Decoding: f.decoding,
	}
	l := Listing{
		Publishers: make(map[lb.Stream]string), Entries: make(map[lb.Stream]kind.Stream), sources: sources{isPulled: make(map[lb.Stream]bool)},
	}

	id, err := f.config.Profile(o).Kind.Streams(ctx, client, func(s kind.Stream) {
		if s.Pattern != nil {
			l.sources.patterns = append(l.sources.patterns, s.Pattern)
			return
		}

		stream, ok := f.config.StreamOf(s.VHost, s.Path)
		if !ok {
			return
		}

		l.publishers = append(l.publishers, publisher{stream, s.Publisher, s.Idle})
		l.Publishers[stream] = s.Publisher
		l.Entries[stream] = s
		if s.OnDemand {
			l.sources.isPulled[stream] = !s.Idle
		}
	})
	switch {
	case errors.Is(err, kind.ErrUnauthorized):
		return Listing{}, err
	case err != nil:
		return Listing{}, fmt.Errorf("list streams: %w", err)
	default:
		l.Server = id.Server
		l.Service = id.Service

		return l, nil
	}
}
