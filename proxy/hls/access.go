package hls

import (
	"bytes"
	"crypto/hmac"
	"hash/maphash"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
)

// A session covers an address and a stream, and a hint covers a folder. Both are too coarse for
// access: viewers share addresses, and streams share folders. So the hooks are asked about each
// request that goes beyond what its session was admitted for.

// grant is a stream and the parameters with which a viewer may play it.
type grant struct {
	stream lb.Stream
	query  string
}

// anySegment, as the query of a grant, makes its stream another name of the session's own.
const anySegment = separator

// grantSet holds the hashes of a session's grants. It is safe for concurrent use.
type grantSet struct {
	mu    sync.Mutex // guards the rest
	seed  maphash.Seed
	known map[uint64]struct{}
}

func (g *grantSet) has(key grant) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil {
		return false
	}
	_, ok := g.known[maphash.Comparable(g.seed, key)]
	return ok
}

func (g *grantSet) add(key grant) {
	const maxGrants = 1 << 14 // then the hooks are asked again
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil || len(g.known) >= maxGrants {
		g.seed, g.known = maphash.MakeSeed(), make(map[uint64]struct{})
	}
	g.known[maphash.Comparable(g.seed, key)] = struct{}{}
}

func (r *request) grantFor(stream lb.Stream) grant { return grant{stream, viewerQuery(r.URL.RawQuery)} }

func (r *request) playRequest(stream lb.Stream) proxy.Request {
	return proxy.Request{
		Stream: stream, Protocol: lb.HTTP, Kind: "hls", Client: r.Client,
		Host: r.Host, Query: r.URL.RawQuery, Page: r.Referer(),
	}
}

// authorize asks, once per session, whether the request's parameters may play a stream.
func (r *request) authorize(stream lb.Stream) error {
	r.needsGrant = true
	key, ask := r.grantFor(stream), r.server.config.Authorize
	if ask == nil || r.session.grants.has(key) {
		return nil
	}
	err := ask(r.Context(), r.playRequest(stream))
	if err == nil {
		r.session.grants.add(key)
	}
	return err
}

// checkAccess authorizes a playlist without a hint, and a file of another stream or vhost.
func (r *request) checkAccess() error {
	if err := r.checkLink(); err != nil {
		return err
	}
	own, listed := r.stream, r.isListed()
	named, err := r.named()
	if err != nil {
		if listed {
			return nil // an origin may keep its files anywhere
		}
		return r.authorize(lb.Stream{VHost: own.VHost, App: path.Dir(r.URL.Path), Name: path.Base(r.URL.Path)})
	}
	for _, reading := range r.server.readingsOf(named) {
		stream := own
		if !listed {
			stream = r.owner(reading)
		}
		if stream.VHost = reading.VHost; stream.VHost == lb.DefaultVHost && (listed || r.hinted && !r.isPlaylist) {
			stream.VHost = own.VHost // the URIs in a playlist lose ?vhost=
		}
		if stream != own || r.isPlaylist && !r.hinted {
			if err = r.authorize(stream); err != nil {
				return err
			}
		}
		if r.isPlaylist && !r.hinted {
			r.session.grants.add(grant{stream, anySegment})
		}
	}
	return nil
}

// readingsOf returns the streams that a viewer needs permission for.
func (s *Server) readingsOf(named identify.Target) []lb.Stream {
	implied := identify.Resolve(proxy.Request{Stream: named.Stream, Aliases: named.Aliases}, s.config.Finder).Implied
	return slices.DeleteFunc(append(named.Aliases, named.Stream), func(reading lb.Stream) bool {
		if !slices.Contains(implied, reading) {
			return false
		}
		owner, _ := s.streamOfSegment(reading)
		placement, _, _ := s.config.Finder.Lookup(owner)
		return !placement.Publishing
	})
}

// checkUnsized authorizes a segment without a length: cam-2.ts may be the live stream cam-2.
func (r *request) checkUnsized() error {
	named, err := r.named()
	if err == nil && kindOf(named.Ext) == liveOrSegmentFile && (!r.hinted || r.server.isPlaced(named.Stream)) {
		return r.authorize(named.Stream)
	}
	return nil
}

// isListed reports whether the request proves that a playlist of its stream lists such a file.
func (r *request) isListed() bool {
	if r.hint.run != "" || r.hint.short {
		return true // it is for one file or series
	}
	values := r.params[paramHint]
	return r.hinted && len(values) > 1 && hmac.Equal([]byte(values[1]), []byte(r.key.prove(values[0], r.URL.Path)))
}

// owner returns the stream that the file belongs to by its name.
func (r *request) owner(named lb.Stream) lb.Stream {
	if !r.isPlaylist {
		named.Name = segmentSuffix.ReplaceAllString(named.Name, "")
	}
	if named.App == r.stream.App && named.Name == r.stream.Name {
		return r.stream
	}
	if p, _, _ := r.server.config.Finder.Lookup(named); !p.Publishing && (isNamedAfter(r.stream, r.URL.Path) || r.isSegmentOfAlias(named)) {
		return r.stream
	}
	return r.server.streamOfPlaylist(named)
}

// isSegmentOfAlias reports whether the session may play a playlist of this name or folder.
func (r *request) isSegmentOfAlias(named lb.Stream) bool {
	folder, _ := folderOf(named)
	return !r.isPlaylist && (r.session.grants.has(grant{named, anySegment}) || r.session.grants.has(grant{folder, anySegment}))
}

// segmentSuffix matches the number, and perhaps a Unix time, that follow a stream's name.
var segmentSuffix = regexp.MustCompile(`([-_.]\d{10,})?[-_.](\d+|init)([-_.]\d{10,})?$`)

// isNamedAfter reports whether a path is app/name.m3u8, app/name-7.ts or in the folder app/name.
func isNamedAfter(stream lb.Stream, file string) bool {
	rest, ok := strings.CutPrefix(strings.TrimSuffix(file, path.Ext(file)), "/"+stream.App+"/"+stream.Name)
	return ok && (rest == "" || strings.LastIndexByte(rest, '/') == 0 ||
		kindOf(file) != playlistFile && segmentSuffix.FindString(rest) == rest)
}

// series is the name of consecutive segments without their number.
type series struct {
	stem, ext string
	numbered  bool
}

func seriesOf(file string) series {
	ext := path.Ext(file)
	name := file[:len(file)-len(ext)]
	if kindOf(ext) == playlistFile {
		return series{stem: name, ext: ext}
	}
	stem := strings.TrimRight(name, "0123456789")
	return series{stem: stem, ext: ext, numbered: stem != name}
}

// scope is the series as a MAC covers it.
func (s series) scope() string { return s.stem + "/" + s.ext + "/" + strconv.FormatBool(s.numbered) }

// contains is a cheaper form of s == seriesOf(file).
func (s series) contains(file []byte) bool {
	rest, hasStem := bytes.CutPrefix(file, []byte(s.stem))
	number, hasExt := bytes.CutSuffix(rest, []byte(s.ext))
	return hasStem && hasExt && s.numbered == (len(number) > 0) &&
		!slices.ContainsFunc(number, func(c byte) bool { return c < '0' || c > '9' })
}
