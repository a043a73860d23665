package store

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

// Listing is a playlist at one origin.
type Listing struct {
	admit.Source

	Origin lb.Origin
	Run    int // in which viewers get its segments; see [link.Section]
}

// Get asks that origin for a file, in the same name and without conditions. byteRange may be empty.
func (l *Listing) Get(ctx context.Context, client *http1.Client, file url.URL, timeout time.Duration, byteRange string) (*http1.Response, error) {
	if len(l.Origin.Endpoints.HTTP) == 0 {
		return nil, proxy.ErrNotServed
	}

	header := l.Header.Without(func(name string) bool { return strings.HasPrefix(name, "If-") })
	if byteRange != "" {
		header.Set("Range", byteRange)
	}

	out := &http1.OriginRequest{URL: &file, Host: l.Host, Header: header, Timeout: timeout, Origin: l.Origin.ID}

	return client.Do(ctx, l.Permit, nil, l.Origin.Endpoints.HTTP[0], out)
}

// File is a listed segment, map or key that its origin gives to a viewer without a cookie or a login.
type File struct {
	Stream  lb.Stream
	Created time.Time
	Header  http1.Header // read it only after Open has returned a body

	store    *Store
	key      fileKey
	item     string        // its key in the cache
	sequence int           // the origin's number
	target   time.Duration // of its playlist; 0 in a handoff
	shelf    *shelf        // may be nil
	reader   *Listing      // it has the origin, and how that was asked
	address  *url.URL
	expires  time.Time // guarded by Store.mu
	held     int64     // guarded by Store.mu: bytes; see hold

	wanted     chan struct{} // starts the download out of turn
	done       chan struct{} // closed after the download, which sets Header, err and setsCookie
	err        error
	setsCookie bool

	isOnlyHere atomic.Bool // its origin has other media under that name, or none; reader and address may be nil
	wasDown    atomic.Bool // its origin has been down since the download
	isTaken    atomic.Bool
}

// get repeats the request that has brought the file.
func (f *File) get(ctx context.Context, byteRange string) (*http1.Response, error) {
	return f.reader.Get(ctx, f.store.Client, *f.address, f.store.Client.Timeout, byteRange)
}

// Size returns the bytes of the file's texts, which the cache counts.
func (f *File) Size() int {
	size := len(f.key.Path) + len(f.key.Query)
	for _, field := range f.Header {
		size += len(field.Name) + len(field.Value)
	}

	return size
}

// Open waits for the body, which the caller must release. It returns nil if the download has failed, the store
// has needed the room, or ctx ends.
func (f *File) Open(ctx context.Context, permit *proxy.Permit, of lb.Stream) *Item {
	if !f.await(ctx) {
		return nil
	}

	item, _ := f.store.Cache.Find(permit, of, f.item)

	return item
}

// Start starts the download out of turn. The channel is closed at its end.
func (f *File) Start() <-chan struct{} {
	jobs.Signal(f.wanted)

	return f.done
}

func (f *File) await(ctx context.Context) (isDone bool) {
	select {
	case <-f.Start():
		return true
	case <-ctx.Done():
		return false
	}
}

// Take reports whether this is the first use of the download.
func (f *File) Take() bool { return !f.isTaken.Swap(true) }

// Answers reports whether the download was made in the name of a request's viewer, and stands for that request.
// It does so once. So the origin sees each request of each viewer, and sends no segment twice for a single one.
func (f *File) Answers(r *http1.Request) bool {
	hasSecret := r.Field("Cookie") != "" || r.Field("Authorization") != ""
	if f.isTaken.Load() || f.reader == nil || hasSecret || r.Method != http.MethodGet {
		return false
	}

	out := f.store.Client.Forward(r, "")
	for _, field := range slices.Concat(out.Header, f.reader.Header) {
		if describesClient(field.Name) && out.Header.Get(field.Name) != f.reader.Header.Get(field.Name) {
			return false
		}
	}

	mayHaveChanged := f.sequence == unnumbered && time.Since(f.Created) > time.Second

	return !mayHaveChanged && f.Take() && f.await(r.Context()) && !f.setsCookie
}

// IsOrphan reports whether it is known that no origin can answer for the file.
func (f *File) IsOrphan() bool { return f.isOnlyHere.Load() || f.isDown() || f.isOfEarlierShow() }

func (f *File) isDown() bool {
	isDown := !f.store.Streams.IsUp(f.key.Origin)
	if isDown {
		f.wasDown.Store(true)
	}

	return isDown
}

func (f *File) isOfEarlierShow() bool {
	shows := f.store.Streams.Shows
	if f.key.Show == "" {
		return shows.Latest(f.Stream).Began.After(f.Created)
	}

	return shows.HasSuccessor(f.key.Show)
}

// MayStandIn reports whether a viewer may get the file in place of its origin's answer. That answer may be a refusal.
// So it stands, unless the origin is away, or has itself given this viewer the link.
func (f *File) MayStandIn(viewer *admit.Viewer) bool {
	if f.reader == nil || f.isDown() || f.wasDown.Load() { // without a reader, it is from a move or a hot restart
		return true
	}

	_, primary, isPlaced := f.store.Streams.Finder.Lookup(f.Stream)
	if isPlaced && route.FingerprintOf(primary) != f.key.Origin {
		return true
	}

	// The last playlist, which stands in for a missing one, may be that much newer than the viewer's own.
	return f.Created.Sub(viewer.ListedAt(f.reader.Tracked.Playlist, f.key.Show)) < 3*f.target
}

// goneTimeout is how long a viewer waits for the answer of [File.IsGone].
const goneTimeout = 2 * time.Second

// IsGone tells why a viewer's request has failed. An origin may also refuse a viewer with 404, or by closing the
// connection. The file is gone only if the request that had brought it now fails too.
func (f *File) IsGone(ctx context.Context) bool {
	if f.IsOrphan() {
		return true
	}

	asking, cancel := context.WithTimeout(ctx, goneTimeout)
	defer cancel()

	response, err := f.get(asking, "")
	if err != nil {
		return ctx.Err() == nil
	}
	defer response.Close()

	return MayBeGone(response.Status)
}

// MayBeGone reports whether a status may mean that an origin has lost a file.
func MayBeGone(status int) bool {
	return status == http.StatusNotFound || status >= http.StatusInternalServerError
}

// Replace makes viewers get another body. Call it after Open has returned the first.
func (f *File) Replace(body []byte) { f.store.put(f.key, f.Stream, f.Header.Get("Content-Type"), body) }

// put stores a file that no origin has.
func (s *Store) put(key fileKey, stream lb.Stream, contentType string, body []byte) {
	f := &File{Stream: stream, store: s, key: key}
	f.isOnlyHere.Store(true)

	s.mu.Lock()
	s.add(f)
	s.mu.Unlock()

	f.Header.Add("Content-Type", contentType)
	f.finish(s.Cache.Put(s.ctx, f.item, func(_ context.Context, item *Item, _ any) error {
		err := item.Begin(f, int64(len(body)), 0)
		if err == nil {
			_, err = item.Write(body)
		}

		return err
	}))
}

// ReadAll returns a copy of a complete body, or nil if the store has needed its room.
func ReadAll(ctx context.Context, item *Item) []byte {
	body := make([]byte, item.Size())
	_, err := io.ReadFull(item.NewReader(ctx), body)
	if err != nil {
		return nil
	}

	return body
}
