// Package store holds all HLS media of a peer, within one size: the responses that an edge shares, the segments
// that live playlists list, and those that a handoff has cut.
//
// A listed segment must stay available (RFC 8216 section 6.2.2), and its origin may die without warning. So
// the peer next to the origin downloads it as soon as a viewer's playlist lists it (shelf.go).
package store

import (
	"cmp"
	"context"
	"net/url"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// TTL is how long a file is kept: SRS's default hls_window, and the longest wait for the next origin.
const TTL = 90 * time.Second

// DefaultSize is in bytes. A quarter of the heap's limit replaces it if that is less.
const DefaultSize = 256 << 20

// Config configures a [Store].
type Config struct {
	Streams *route.Streams
	Client  *http1.Client
	Space   Space
	Hold    time.Duration // least time for which a playlist counts as watched after its last request
}

// Store is safe for concurrent use. Call Sweep regularly, and Close at the end.
type Store struct {
	Config

	// Cache has the bodies. An item's metadata is a *File, or whatever an edge stores.
	Cache *Cache

	ctx    context.Context //nolint:containedctx // downloads outlive requests and sessions
	cancel context.CancelFunc

	mu       sync.Mutex // guards the rest, and all shelves; lock it before the cache
	files    map[fileKey]*File
	added    int // files so far
	shelves  map[shelfKey]*shelf
	reserved int64 // bytes, by all shelves
	waiting  int64 // bytes, by the downloads that wait or run; see hold
}

// fileKey names a file. The query has the run, and any token that the origin has written into the link.
type fileKey struct {
	Origin fingerprint.Full `json:"origin"`
	VHost  string           `json:"vhost"`
	Path   string           `json:"path"`
	Query  string           `json:"query"`
	Show   show.ID          `json:"show,omitempty"`
}

// New returns an empty store.
func New(config Config) *Store {
	config.Space.Size = cmp.Or(config.Space.Size, min(DefaultSize, debug.SetMemoryLimit(-1)/4))

	s := &Store{Config: config, Cache: NewCache(config.Space), files: make(map[fileKey]*File), shelves: make(map[shelfKey]*shelf)}
	s.ctx, s.cancel = context.WithCancel(context.Background())

	return s
}

func (s *Store) vhostOf(host string) string {
	if host == lb.DefaultVHost {
		host = ""
	}

	return cmp.Or(s.Streams.VHosts.Unlisted(host, ""), s.Streams.VHosts.Of(host))
}

// resolve returns the key and the address of a URI in a playlist. The address is nil if it leads to another host.
func (s *Store) resolve(in continuity.Request, origin fingerprint.Full, run int, uri string) (fileKey, *url.URL) {
	base, err := link.ParseURI(in.Path)
	if err != nil {
		return fileKey{}, nil
	}

	target, err := link.ParseURI(strings.Clone(uri)) // else it keeps the whole playlist in memory
	if err != nil {
		return fileKey{}, nil
	}

	isRelative := target.Host == "" && target.Scheme == ""
	if !isRelative && !http1.HasHost(target, in.Host) && !http1.HasHost(target, s.Streams.HostsOf(origin)...) {
		return fileKey{}, nil
	}

	u := base.ResolveReference(&url.URL{Path: target.Path, RawPath: target.RawPath, RawQuery: target.RawQuery})

	return fileKey{origin, s.vhostOf(in.Host), u.Path, link.QueryOfResource(link.WithRun(u.RawQuery, run)), in.Show}, u
}

// AddressOf returns the address of a URI in an origin's playlist, or nil if it leads to another host.
func (s *Store) AddressOf(in continuity.Request, origin fingerprint.Full, uri string) *url.URL {
	_, address := s.resolve(in, origin, 0, uri)

	return address
}

// Find returns the file that a link leads to, or nil. It may still be arriving.
func (s *Store) Find(h link.Hint, host, path, query string) *File {
	if !h.Fresh {
		return nil
	}

	return s.find(fileKey{h.Origin, s.vhostOf(host), path, link.QueryOfResource(query), h.Show})
}

// Has implements [continuity.Store].
func (s *Store) Has(in continuity.Request, origin fingerprint.Full, run int, uri string) bool {
	key, _ := s.resolve(in, origin, run, uri)

	return s.find(key) != nil
}

func (s *Store) find(key fileKey) *File {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.files[key]
}

// add puts a new file in place of any other with its key. s.mu is held.
func (s *Store) add(f *File) {
	if old := s.files[f.key]; old != nil {
		s.remove(old)
	}

	s.added++
	s.files[f.key] = f

	f.item = strconv.Itoa(s.added)
	f.Created = time.Now()
	f.expires = f.Created.Add(TTL)
	f.wanted = make(chan struct{}, 1)
	f.done = make(chan struct{})
}

// remove frees a file. Its readers may go on. s.mu is held.
func (s *Store) remove(f *File) {
	if s.files[f.key] == f {
		delete(s.files, f.key)
	}

	s.Cache.Remove(f.item)
}

// Sweep frees the files that have expired, and those of playlists without viewers.
func (s *Store) Sweep(now time.Time) {
	s.Cache.buffers.trim() // first, so that the next downloads get those of the files below

	s.mu.Lock()
	defer s.mu.Unlock()

	for _, f := range s.files {
		if now.After(f.expires) || (f.shelf != nil && s.isIdle(f.shelf, now)) {
			s.remove(f)
		}
	}

	for key, sh := range s.shelves {
		if s.isIdle(sh, now) {
			s.reserved -= sh.reserved
			delete(s.shelves, key)
		}
	}
}

// Close stops all downloads and frees all files. No request may be running.
func (s *Store) Close() {
	s.cancel()
	s.Cache.Close()
}
