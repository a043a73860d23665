package store

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store/cache"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/panics"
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

// source is the origin of a playlist, and how it was asked.
type source struct {
	session.Source

	origin lb.Origin // it has answered by HTTP
	client *http1.Client
}

// get returns the origin's response, which the caller must close.
func (s *source) get(ctx context.Context, file url.URL, timeout time.Duration) (*http1.Response, error) {
	out := &http1.OriginRequest{URL: &file, Host: s.Host, Header: s.Header, Timeout: timeout, Origin: s.origin.ID}

	return s.client.Do(ctx, nil, s.origin.Endpoints.HTTP[0], out)
}

// queue downloads some files of a playlist in turn. A file that a viewer waits for starts at once. Its methods
// need Store.mu.
type queue struct {
	store  *Store
	reader *source
	origin fingerprint.Full
	run    int
	shelf  *shelf // nil in a handoff
	last   *File
	isFull bool // a file has found no room to wait
}

// newQueue asks in the name of the playlist's viewer, but without its cookies, login or other secrets.
func (s *Store) newQueue(l *Listing, sh *shelf) *queue {
	reader := &source{Source: l.Source, origin: l.Origin, client: s.Client}
	reader.Header = l.Header.Without(func(name string) bool { return !describesClient(name) })

	return &queue{store: s, reader: reader, origin: l.Section.Origin, run: l.Section.Run, shelf: sh}
}

func describesClient(field string) bool {
	switch field {
	case "User-Agent", "Referer", "Origin", "Accept-Encoding", "Forwarded", "X-Real-Ip", hop.Header:
		return true
	default:
		return strings.HasPrefix(field, "X-Forwarded-")
	}
}

// Fetch returns a listed segment, and starts its download if the store lacks it. It returns nil for one at
// another host.
func (s *Store) Fetch(l *Listing, segment *m3u8.Segment) *File {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.newQueue(l, nil).addSegment(segment)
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
	key, address := s.resolve(q.reader.Tracked, q.origin, q.run, uri)
	if address == nil || mediamtx.HasSession(address.RawQuery) { // the files of a session are private
		return nil
	}

	known := s.files[key]
	if known != nil && (known.sequence == sequence || known.isOnlyHere.Load()) { // else its name has come round again
		known.expires = time.Now().Add(TTL)
		return known
	}

	cost := int64(waitingCost + 2*len(uri))
	if !s.hold(q.shelf, cost, s.maxWaiting()/2) {
		q.isFull = true
		return nil
	}

	f := s.add(key, q.reader.Tracked.Stream)
	f.held = cost
	f.reader = q.reader
	f.address = address
	f.sequence = sequence
	f.shelf = q.shelf
	if q.shelf != nil {
		f.target = q.shelf.target
	}

	go f.downloadAfter(q.last)
	q.last = f

	return f
}

func (s *Store) maxWaiting() int64 { return max(s.Space.Size/waitingShare, minWaiting) }

// hold counts memory of a download towards the store's size, if all downloads stay within a shelf's share of a limit.
// sh is nil in a handoff, whose few files always get it. s.mu is held.
func (s *Store) hold(sh *shelf, cost, limit int64) bool {
	if sh != nil && s.waiting+cost > sh.key.share(limit) {
		return false
	}

	s.addWaiting(cost)

	return true
}

func (s *Store) addWaiting(bytes int64) {
	s.waiting += bytes
	s.Cache.SetAside(min(s.waiting, s.Space.Size/waitingShare))
}

// holdTransfer is hold for the request of a file, until finish.
func (f *File) holdTransfer() bool {
	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()

	fits := s.hold(f.shelf, transferCost, s.maxWaiting())
	if fits {
		f.held += transferCost
	}

	return fits
}

// downloadAfter waits for the file before, which may be nil.
func (f *File) downloadAfter(before *File) {
	defer close(f.done)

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

	f.finish(panics.Call(f.download))
}

func (f *File) download() error {
	s := f.store
	if !f.holdTransfer() {
		return errBusy
	}

	ctx, cancel := context.WithTimeout(s.ctx, TTL)
	defer cancel()

	response, err := f.reader.get(ctx, *f.address, s.Client.Timeout)
	if err != nil {
		return err
	}
	defer response.Close()

	if MayBeGone(response.Status) {
		return http1.StatusError(response.Status)
	}

	if f.isOfEarlierShow() { // the origin may have written the next one under this name
		return session.ErrOtherShow
	}

	isPrivate := slices.ContainsFunc(response.Header, admit.ForbidsSharing) || len(fetch.VaryOf(response.Header)) > 0
	if response.Status != http.StatusOK || isPrivate || !s.reserve(f.shelf, response.Length) {
		return errNotKept
	}

	f.setHeader(response)
	size, err := s.Cache.Put(f.item, f, response.Length, response)
	if errors.Is(err, cache.ErrTooLong) || !s.reserve(f.shelf, size) { // MediaMTX announces no length
		return errNotKept
	}

	return err
}

// setHeader keeps the fields that are the same for all viewers.
func (f *File) setHeader(response *http1.Response) {
	for _, field := range response.AppendHeader(nil) {
		f.setsCookie = f.setsCookie || field.Name == "Set-Cookie"
		if !http1.IsCORS(field) {
			f.Header.Add(strings.Clone(field.Name), strings.Clone(field.Value))
		}
	}

	f.Header.Del("Date", route.ShowField, "Set-Cookie", "Set-Cookie2", "Authentication-Info")
}

// finish records the result of a download. The playlist's next version repeats one that has broken off.
func (f *File) finish(err error) {
	s := f.store
	s.mu.Lock()
	defer s.mu.Unlock()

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
