package route

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// Streams knows which streams and origins exist. All fields but Shows are required. It is safe for concurrent use.
type Streams struct {
	Finder    Finder
	VHosts    identify.VHosts
	HintKey   func() link.Key // may change when the peer joins its cluster
	Guarded   func() bool     // reports whether viewers need permission
	Shows     *show.Register
	Namesakes func(lb.Stream) []lb.Stream // the private streams whose files may be at the address of another; needed with Shows
	HasCache  bool                        // viewers share the fetches, and the peer may know only the streams that it has been asked for

	origins  fingerprint.Index
	apps     atomic.Pointer[appList]
	readings [256]atomic.Pointer[reading] // by a hash of the path
}

// Finder looks up placements and origins without placing a stream.
type Finder interface {
	fingerprint.Origins
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
	List(q lb.ListQuery) (page []lb.Placement, total int)
	History(s lb.Stream) []lb.Event
	Explain(ctx context.Context, w lb.Want) (lb.Explanation, error)
}

// StreamOf returns the stream that a request is for, be it HLS or live; zero: none.
func (s *Streams) StreamOf(from *http1.Request) lb.Stream {
	r := s.newFile(from)
	err := r.identify()
	if err == nil || link.KindOf(r.URL.Path) == link.UnknownKind {
		return r.Stream
	}
	named, _ := r.Named() // an error leaves zero
	return named.Stream
}

// ReadingsOf returns the names that a path may stand for. The first folder may be a mount point.
func ReadingsOf(named identify.Target) []lb.Stream {
	readings := []lb.Stream{named.Stream}
	if named.MayDecode {
		readings = append(readings, identify.Decoded(named.Stream))
	}
	if named.Written.App != named.Stream.App {
		readings = append(readings, named.Written)
	}

	if _, app, nested := strings.Cut(named.Stream.App, "/"); nested {
		readings = append(readings, lb.Stream{VHost: named.Stream.VHost, App: app, Name: named.Stream.Name})
	}
	return readings
}

// guessStream finds the placed stream of a segment by each reading of its path.
func (s *Streams) guessStream(named identify.Target) (lb.Stream, bool) {
	if !named.Folder.IsZero() {
		return named.Folder, s.IsPlaced(named.Folder)
	}
	for _, reading := range ReadingsOf(named) {
		if stream, found := s.streamOfSegment(reading); found {
			return stream, true
		}
	}
	return named.Stream, false
}

// streamOfPlaylist handles origins that give all playlists one name, in a folder for each stream.
func (s *Streams) streamOfPlaylist(target identify.Target) lb.Stream {
	if !target.Folder.IsZero() {
		return target.Folder
	}
	named := target.Stream
	isGeneric := named.Name == "index" || named.Name == "playlist" || named.Name == "master"
	if folder, ok := folderOf(named); ok && isGeneric && !s.IsPlaced(named) {
		return folder
	}
	return named
}

// streamOfSegment guesses the placed stream of a segment. Origins append a number to the stream's
// name, or use a folder with that name.
func (s *Streams) streamOfSegment(named lb.Stream) (lb.Stream, bool) {
	const maxSuffixes = 6
	stream := named
	for range maxSuffixes {
		at := strings.LastIndexAny(stream.Name, "-_.")
		if at <= 0 {
			break
		}

		stream.Name = stream.Name[:at]
		if s.IsPlaced(stream) {
			return stream, true
		}
	}
	if folder, ok := folderOf(named); ok && s.IsPlaced(folder) {
		return folder, true
	}
	return named, s.IsPlaced(named)
}

// folderOf turns live/cam/index into live/cam.
func folderOf(named lb.Stream) (lb.Stream, bool) {
	app, name, found := strings.CutLast(named.App, "/")
	if !found || app == "" {
		return lb.Stream{}, false
	}
	return lb.Stream{VHost: named.VHost, App: app, Name: name}, true
}

// IsPlaced reports whether a stream has an origin.
func (s *Streams) IsPlaced(stream lb.Stream) bool {
	_, _, placed := s.Finder.Lookup(stream)
	return placed
}

// IsPublished reports whether a stream has a publisher.
func (s *Streams) IsPublished(stream lb.Stream) bool {
	placement, _, _ := s.Finder.Lookup(stream)
	return placement.Publishing
}

// ProfileOf returns the profile of an origin, or of a peer of the cluster that stands for one.
func (s *Streams) ProfileOf(o lb.Origin) kind.Profile {
	if _, isOrigin := s.Finder.Origin(o.ID); !isOrigin {
		return kind.Profile{Playlists: kind.Either}
	}
	return s.VHosts.OriginProfile(o)
}

// FingerprintOf returns the name that hints have for an origin's incarnation.
func FingerprintOf(o lb.Origin) fingerprint.Full { return fingerprint.Of(o.ID, o.Incarnation) }

// FindOrigin returns the registered origin with a fingerprint.
func (s *Streams) FindOrigin(f fingerprint.Full) (lb.Origin, bool) {
	return s.origins.Find(f, s.Finder, time.Now())
}

// IsUp reports whether an incarnation of an origin is registered and not down.
func (s *Streams) IsUp(f fingerprint.Full) bool {
	o, found := s.FindOrigin(f)
	status, _ := s.Finder.Origin(o.ID)
	return found && status.State != lb.Down
}

// HostsOf returns the HTTP endpoints of an incarnation of an origin, if it is registered. Do not change them.
func (s *Streams) HostsOf(f fingerprint.Full) []string {
	origin, _ := s.FindOrigin(f)
	return origin.Endpoints.HTTP
}
