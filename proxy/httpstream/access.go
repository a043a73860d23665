package httpstream

import (
	"crypto/hmac"
	"encoding/base64"
	"hash/maphash"
	"net/http"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// An HLS session is one address and one stream, and a hint is good for a whole folder. Both
// are too coarse for access: streams share a folder, and viewers share an address. This file
// asks the hooks about each request that goes beyond what the session was admitted for.

// grant is a stream and the parameters with which a viewer may play it.
type grant struct {
	stream lb.Stream
	query  string
}

// grants are those of one session, as hashes. It is safe for concurrent use.
type grants struct {
	mu    sync.Mutex
	seed  maphash.Seed        // guarded by mu
	known map[uint64]struct{} // guarded by mu
}

func (g *grants) has(key grant) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil {
		return false
	}
	_, ok := g.known[maphash.Comparable(g.seed, key)]
	return ok
}

func (g *grants) add(key grant) {
	const most = 1 << 14 // then the hooks are asked again
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil || len(g.known) >= most {
		g.seed, g.known = maphash.MakeSeed(), make(map[uint64]struct{})
	}
	g.known[maphash.Comparable(g.seed, key)] = struct{}{}
}

// viewerRequest is a request for a playlist or segment as the router admits it.
func (s *Server) viewerRequest(r *http.Request, stream lb.Stream) proxy.Request {
	return proxy.Request{
		Stream: stream, Protocol: lb.HTTP, Kind: "hls", Client: s.config.Trusted.ClientOf(r),
		Host: r.Host, Query: r.URL.RawQuery, Page: r.Referer(),
	}
}

// authorize asks once a session whether a request with these parameters may play a stream.
func (s *Server) authorize(r *http.Request, v *viewer, stream lb.Stream) error {
	key := grant{stream, ownQuery(r.URL.RawQuery)}
	if v.grants.has(key) {
		return nil
	}
	err := s.config.Authorize(r.Context(), s.viewerRequest(r, stream))
	if err == nil {
		v.grants.add(key)
	}
	return err
}

// checkAccess authorizes a playlist that has no hint, and a file of another stream or vhost.
func (s *Server) checkAccess(r *http.Request, v *viewer) error {
	own, isPlaylist := v.key.stream, kindOf(extOf(r)) == playlist
	hinted, listed := s.isListed(r)
	named, err := s.config.VHosts.IdentifyHTTP(r.Host, r.URL)
	if err != nil {
		if listed {
			return nil // an origin may keep its files anywhere
		}
		return s.authorize(r, v, lb.Stream{VHost: own.VHost, App: path.Dir(r.URL.Path), Name: path.Base(r.URL.Path)})
	}
	stream := own
	if !listed {
		stream = s.ownerOf(r.URL.Path, named.Stream, own)
	}
	for _, reading := range append(named.Aliases, named.Stream) {
		if stream.VHost = reading.VHost; stream.VHost == lb.DefaultVHost && (listed || hinted && !isPlaylist) {
			stream.VHost = own.VHost // the URIs in a playlist lose ?vhost=
		}
		if stream != own || isPlaylist && !hinted {
			if err = s.authorize(r, v, stream); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkEndless is for a segment that comes without a length: cam-2.ts may be the live body
// of the stream cam-2.
func (s *Server) checkEndless(r *http.Request, v *viewer) error {
	named, err := s.config.VHosts.IdentifyHTTP(r.Host, r.URL)
	if hinted, _ := s.isListed(r); err == nil && kindOf(named.Ext) == liveOrSegment && (!hinted || s.placed(named.Stream)) {
		return s.authorize(r, v, named.Stream)
	}
	return nil
}

// isListed reports whether a request has a valid hint, and whether it proves that a playlist
// of the hint's stream has listed such a file.
func (s *Server) isListed(r *http.Request) (hinted, listed bool) {
	values := r.URL.Query()[hintParameter]
	if len(values) == 0 {
		return false, false
	}
	key := s.config.HintKey()
	said, ok := key.verify(values[0], r.URL.Path, time.Now())
	proved := len(values) > 1 && hmac.Equal([]byte(values[1]), []byte(key.prove(values[0], r.URL.Path)))
	return ok, ok && (proved || said.sealed.run != "")
}

// ownerOf returns the stream of a file by its name: that of the session, or another one.
func (s *Server) ownerOf(file string, named, own lb.Stream) lb.Stream {
	if !isPlaylistFile(file) {
		named.Name = segmentSuffix.ReplaceAllString(named.Name, "")
	}
	if named.App == own.App && named.Name == own.Name {
		return own
	}
	if p, _, _ := s.config.Finder.Lookup(named); !p.Publishing && isNamedAfter(own, file) {
		return own
	}
	if folder, ok := folderOf(named); ok && isFixedName(named.Name) && !s.placed(named) {
		return folder
	}
	return named
}

// segmentSuffix is what origins append to a stream's name: a number, and perhaps a Unix time.
var segmentSuffix = regexp.MustCompile(`([-_.]\d{10,})?[-_.](\d+|init)([-_.]\d{10,})?$`)

func isPlaylistFile(file string) bool { return kindOf(strings.ToLower(path.Ext(file))) == playlist }

// isNamedAfter reports whether the path of a file says that it is of a stream: app/name.m3u8,
// app/name-7.ts or anything in the folder app/name.
func isNamedAfter(stream lb.Stream, file string) bool {
	rest, ok := strings.CutPrefix(strings.TrimSuffix(file, path.Ext(file)), "/"+stream.App+"/"+stream.Name)
	return ok && (rest == "" || strings.LastIndexByte(rest, '/') == 0 || !isPlaylistFile(file) && segmentSuffix.FindString(rest) == rest)
}

// series is what the names of consecutive segments share: all but the number at their end.
type series struct {
	stem, ext string
	numbered  bool
}

func seriesOf(file string) series {
	ext := path.Ext(file)
	name := file[:len(file)-len(ext)]
	if isPlaylistFile(file) {
		return series{stem: name, ext: ext}
	}
	stem := strings.TrimRight(name, "0123456789")
	return series{stem: stem, ext: ext, numbered: stem != name}
}

// prove signs that the stream of a hint has the series of a file.
func (k HintKey) prove(hint, file string) string {
	of := seriesOf(file)
	return base64.RawURLEncoding.EncodeToString(k.mac([]byte("listed"), []byte(hint), of.stem+"/"+of.ext+"/"+strconv.FormatBool(of.numbered)))
}

// withProof returns the hint for a file. If the file is not named after its stream, the proof
// follows as a second parameter of the same name, which older peers ignore and remove.
func (k HintKey) withProof(hint string, stream lb.Stream, file string) string {
	if isNamedAfter(stream, file) {
		return hint
	}
	return hint + "&" + hintParameter + "=" + k.prove(hint, file)
}
