package gate

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/owner"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
)

var errWasPrivate = fmt.Errorf("%w: the file may be from the time when a stream was locked", proxy.ErrForbidden)

// withRemedy tells the operator how to open a file that was refused.
func withRemedy(req *proxy.Request, err error) error {
	if err == nil || req.File == "" || proxy.RefusalOf(err).Status != http.StatusForbidden {
		return err
	}

	return fmt.Errorf("%w; if %.200q is for all clients, add it to the list public in the section access", err, streamkey.Hide(req.File))
}

func (g *Gate) isPublic(file string) bool {
	return file != "" && (owner.ClassOf(file) == owner.PagePart || g.rules.IsPublic(file))
}

// addOwners widens the request for a file to the streams that it may show. mayShowStream is false for a document that
// is named after none. Hooks know only streams, so they are not asked about that.
func (g *Gate) addOwners(req proxy.Request) (_ proxy.Request, mayShowStream bool, err error) {
	if req.File == "" || g.isSegmentOfItsStream(&req) {
		return g.addNamesakes(req), true, nil
	}

	if g.isCheckedElsewhere(&req) {
		return req, true, nil
	}

	claims := owner.Find(knownStreams{g}, req.Stream.VHost, req.File)
	if g.wasPrivate(req.File, &claims) {
		return req, true, errWasPrivate
	}

	isDocument := owner.ClassOf(req.File) == owner.Document
	switch {
	case !claims.Owner.IsZero():
		req = g.asOwner(req, claims.Owner)
	case !isDocument && g.rules.Keys().HasOpened(): // the lock has refused it too
		return req, true, errWasPrivate
	case !isDocument:
		req.Unclear = owner.ErrUnknown
	}

	req.Aliases = slices.Concat(req.Aliases, claims.Others)
	req.Forms = slices.Concat(req.Forms, claims.Possible)

	return req, !isDocument || !claims.Owner.IsZero() || len(claims.Others) > 0, nil
}

// isSegmentOfItsStream reports whether a file needs only the permission of the stream that HLS has read from its name.
// Any client can have a made-up name placed, so that stream must be published, or guarded by a rule or lock.
func (g *Gate) isSegmentOfItsStream(req *proxy.Request) bool {
	cannotTell := g.remote != nil // upstream checks its pull
	return req.IsSegment && (cannotTell || g.isPublished(req.Stream) || g.rules.Audience(req.Stream) != access.Everyone)
}

// isCheckedElsewhere reports whether another peer finds the owner of a file: the upstream of this edge, or the one that
// has admitted the viewer behind a pull.
func (g *Gate) isCheckedElsewhere(req *proxy.Request) bool {
	if g.upstream != nil {
		return true
	}
	if !strings.Contains(req.Query, access.PullParameter) {
		return false
	}

	grant, _ := g.rules.Explain(*req) // zero after a refusal

	return grant.By == proxy.ByEdge && !isSignedByRule(grant)
}

// asOwner puts the owner of a file in place of the name that the protocol has read from its path. If that name is a
// stream too, the client gets a session of it, and so needs both permissions.
func (g *Gate) asOwner(req proxy.Request, stream lb.Stream) proxy.Request {
	named := req.Stream
	if identify.Canonical(named) == stream {
		return req
	}

	req.Aliases = slices.Clone(req.Aliases)
	for i, alias := range req.Aliases {
		if alias.App == named.App && alias.Name == named.Name { // in another vhost
			req.Aliases[i] = lb.Stream{VHost: alias.VHost, App: stream.App, Name: stream.Name}
		}
	}

	onlyHookKnows := path.Ext(req.File) == ".ts" || req.IsSegment // room-1700000000-7.ts may be of a stream with that long name
	if (knownStreams{g}).Standing(named).Exists || (onlyHookKnows && g.hooksGuardPlaying()) {
		req.Aliases = append(req.Aliases, stream)
		return req
	}

	if g.rules.Audience(named) != access.Everyone {
		req.Forms = append(slices.Clip(req.Forms), named)
	}

	req.Stream = stream
	req.Written = stream
	req.Permit = nil

	return req
}

// wasPrivate reports whether a file may be from before the operator opened its stream to all.
func (g *Gate) wasPrivate(file string, claims *owner.Claims) bool {
	return slices.ContainsFunc(slices.Concat(claims.Others, claims.Possible, []lb.Stream{claims.Owner}), func(s lb.Stream) bool {
		return owner.StartOf(file).Before(g.rules.Keys().OpenedAt(s)) && g.rules.Audience(s) == access.Everyone
	})
}

// addNamesakes is addOwners for a playlist or a segment.
func (g *Gate) addNamesakes(req proxy.Request) proxy.Request {
	if !req.Kind.IsPolled() {
		return req
	}

	names := slices.Clip(req.Forms)
	if req.Permit == nil {
		names = append(names, req.Stream)
	}

	for _, name := range names {
		for _, other := range g.Namesakes(name) {
			isOnlyAlike := name != req.Stream && other.Name != name.Name // as room is to room_2-7, a segment of room_2
			if other != req.Stream && !isOnlyAlike && !slices.Contains(req.Aliases, other) {
				req.Aliases = append(slices.Clip(req.Aliases), other)
			}
		}
	}

	return req
}

// Namesakes returns the private streams whose playlists an origin may have at the address of another.
func (g *Gate) Namesakes(stream lb.Stream) []lb.Stream {
	if g.shows == nil || g.isPublished(stream) { // an edge outside the cluster does not know what is published
		return nil
	}

	stream = identify.Canonical(stream)
	found := owner.Namesakes(knownStreams{g}, stream)

	if g.hooksGuardPlaying() || g.rules.Audience(stream) != access.Everyone { // room_2 may be a show of its own
		return slices.DeleteFunc(found, func(other lb.Stream) bool { return other.Name != stream.Name })
	}

	return found
}

// knownStreams implements [owner.Streams].
type knownStreams struct{ *Gate }

func (k knownStreams) Standing(s lb.Stream) owner.Standing {
	keys := k.rules.Keys()
	lock, isLocked := keys.Lock(s, false)
	hasLock := isLocked && lock.Name == s.Name
	wasLocked := !strings.Contains(s.Name, ".") && !keys.OpenedAt(s).IsZero() // names with dots share the lock of their start
	hasShow := k.shows.Latest(s) != show.Show{}
	isPublished := k.isPublished(s)

	return owner.Standing{
		Exists:    hasLock || wasLocked || hasShow || isPublished,
		IsPrivate: isLocked || wasLocked || hasShow || k.rules.SinglesOut(s) || (isPublished && (k.hooksGuardPlaying() || k.HasRule(s))),
		HasLock:   hasLock,
	}
}

func (k knownStreams) HasApp(vhost, app string) bool { return k.rules.HasApp(vhost, app) }
func (k knownStreams) Apps() []string                { return k.rules.Apps() }
func (k knownStreams) HasRule(s lb.Stream) bool      { return k.rules.Audience(s) != access.Everyone }
