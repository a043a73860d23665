package store

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/detect"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

var (
	errNotKept = errors.New("the file is private, or there is no room for it")
	errBusy    = errors.New("too many downloads are waiting")
)

// Downloads take memory before they have a body, and a slow origin keeps them waiting. These costs are in bytes.
const (
	waitingCost  = 8 << 10   // of a file in a queue: mostly the stack of its goroutine
	transferCost = 128 << 10 // of a request to the origin: its connection and buffers
	// waitingShare is the part of the store that they may take together: an eighth. Queues get half of that.
	waitingShare = 8
	// minWaiting lets a small store download too.
	minWaiting = 16 * transferCost
)

// unnumbered is the sequence number of a map or a key.
const unnumbered = -1

// queue downloads some files of a playlist in turn. A file that a viewer waits for starts at once. Its methods
// need Store.mu.
type queue struct {
	store  *Store
	reader *Listing
	shelf  *shelf // nil in a handoff
	last   *File
	isFull bool // a file has found no room to wait
}

// newQueue asks in the name of the playlist's viewer, but without its cookies, login or other secrets.
func (s *Store) newQueue(l *Listing, sh *shelf) *queue {
	reader := new(*l)
	reader.Header = l.Header.Without(func(name string) bool { return !describesClient(name) })

	return &queue{store: s, reader: reader, shelf: sh}
}

func describesClient(field string) bool {
	names := []string{"User-Agent", "Referer", "Origin", "Accept-Encoding", "Forwarded", "X-Real-Ip", hop.Header}

	return slices.Contains(names, field) || strings.HasPrefix(field, "X-Forwarded-")
}

// Fetch returns a listed segment, and starts its download if the store lacks it. One that is private or at
// another host has no body.
func (s *Store) Fetch(l *Listing, segment *m3u8.Segment) *File {
	s.mu.Lock()
	defer s.mu.Unlock()

	missing := &File{store: s, done: make(chan struct{})}
	close(missing.done)

	return cmp.Or(s.newQueue(l, nil).addSegment(segment), missing)
}

// addSegment also adds the map and the keys that a segment needs.
func (q *queue) addSegment(segment *m3u8.Segment) *File {
	file := q.add(segment.URI, segment.Sequence)

	for line := range m3u8.Lines(segment.Tags + strings.Join(segment.Inherited, "\n")) {
		if line.Tag != "#EXT-X-MAP" && line.Tag != "#EXT-X-KEY" {
			continue
		}

		if uri, found := line.Attribute("URI"); found {
			q.add(uri, unnumbered)
		}
	}

	return file
}

func (q *queue) add(uri string, sequence int) *File {
	s := q.store
	key, address := s.resolve(q.reader.Tracked, route.FingerprintOf(q.reader.Origin), q.reader.Run, uri)
	if address == nil || detect.Any().Sessions.HasSecret(address.RawQuery) { // the files of a session are private
		return nil
	}

	known := s.files[key]
	if known != nil && (known.sequence == sequence || known.isOnlyHere.Load()) { // else its name has come round again
		known.expires = time.Now().Add(TTL)
		return known
	}

	f := &File{Stream: q.reader.Tracked.Stream, store: s, key: key, reader: q.reader, address: address, sequence: sequence, shelf: q.shelf}
	if !f.hold(int64(waitingCost+2*len(uri)), s.maxWaiting()/2) {
		q.isFull = true
		return nil
	}

	if q.shelf != nil {
		f.target = q.shelf.target
	}

	s.add(f)
	go f.downloadAfter(q.last)
	q.last = f

	return f
}

func (s *Store) maxWaiting() int64 { return max(s.Space.Size/waitingShare, minWaiting) }

// hold counts memory of a download towards the store's size until finish, if all downloads stay within its shelf's
// share of a limit. The few files of a handoff have no shelf, and always get it. Store.mu is held.
func (f *File) hold(cost, limit int64) bool {
	if f.shelf != nil && f.store.waiting+cost > f.shelf.key.share(limit) {
		return false
	}

	f.held += cost
	f.store.addWaiting(cost)

	return true
}

func (s *Store) addWaiting(bytes int64) {
	s.waiting += bytes
	s.Cache.SetAside(min(s.waiting, s.Space.Size/waitingShare))
}

// downloadAfter waits for the file before, which may be nil.
func (f *File) downloadAfter(before *File) {
	if before != nil {
		select {
		case <-before.done:
			if errors.Is(before.err, errNotKept) {
				f.finish(errNotKept)
				return
			}
		case <-f.wanted:
		}
	}

	f.finish(f.download())
}

func (f *File) download() error {
	s := f.store

	s.mu.Lock()
	fits := f.hold(transferCost, s.maxWaiting())
	s.mu.Unlock()

	if !fits {
		return errBusy
	}

	ctx, cancel := context.WithTimeout(s.ctx, TTL)
	defer cancel()

	return s.Cache.Put(ctx, f.item, f.fill)
}

// fill implements [Fetch].
func (f *File) fill(ctx context.Context, item *Item, _ any) error {
	response, err := f.get(ctx, "")
	if err != nil {
		return err
	}
	defer response.Close()

	if MayBeGone(response.Status) {
		return http1.StatusError(response.Status)
	}

	if f.isOfEarlierShow() { // the origin may have written the next one under this name
		return admit.ErrOtherShow
	}

	isPrivate := slices.ContainsFunc(response.Header, admit.ForbidsSharing) || len(VaryOf(response.Header)) > 0
	if response.Status != http.StatusOK || isPrivate || !f.store.reserve(f.shelf, response.Length) {
		return errNotKept
	}

	f.Header = SharedHeader(response)
	f.setsCookie = response.Header.Get("Set-Cookie") != ""

	if !f.store.Streams.HasCache { // so it is sent once, unless its origin fails
		item.useBuffer(response.Length)
	}

	err = Download(ctx, item, f, 0, response, f.get)
	if errors.Is(err, ErrTooLong) || !f.store.reserve(f.shelf, item.now().size) { // MediaMTX announces no length
		return errNotKept
	}

	return err
}

// finish records the result of a download. The playlist's next version repeats one that has broken off.
func (f *File) finish(err error) {
	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(f.done)

	s.addWaiting(-f.held)

	f.err = err
	if err != nil || s.files[f.key] != f {
		s.remove(f)
	}

	if f.shelf == nil {
		return
	}

	isRefused := errors.Is(err, errNotKept)
	if isRefused {
		f.shelf.paused = time.Now().Add(TTL)
	}

	if isRefused || errors.Is(err, errBusy) || http1.IsOriginFailure(err) || errors.Is(err, http1.ErrDial) {
		f.shelf.next = min(f.shelf.next, f.sequence)
	}
}
