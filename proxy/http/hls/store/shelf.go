package store

import (
	"bytes"
	"hash/crc32"
	"net/netip"
	"slices"
	"time"

	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/m3u8"
)

const (
	// maxKept bounds the segments of [continuity.KeptWindow].
	maxKept = 128
	// minKept is the number of segments for which a playlist must find room: VLC plays 15 s behind the end.
	// Otherwise too many streams would push out each other's newest segments, and none would gain.
	minKept = 8
	// maxShelves bounds the playlists that are kept.
	maxShelves = 4096
)

// shelf follows a watched playlist. Store.mu guards it.
type shelf struct {
	key  shelfKey
	run  int
	end  uint32 // checksum of the name of the last version's newest segment
	next int    // the origin's number of the first segment that was not requested

	watched  time.Time
	target   time.Duration
	paused   time.Time // until then: its files are private, or found no room
	reserved int64     // bytes
}

type shelfKey struct {
	playlist, vhost string
	show            show.ID

	// Only if the links have a query, which the origin may make for each viewer.
	audience string
	client   netip.Addr
}

// share returns how much of a limit a shelf may use. The viewers of one stream must not take all of it.
func (k shelfKey) share(limit int64) int64 {
	if k.audience != "" {
		return limit / 2
	}

	return limit
}

// Keep starts to download the new files of a published stream's playlist. It is cheap for a known version.
func (s *Store) Keep(l *Listing, text []byte) {
	text = bytes.TrimSpace(text)
	last := text[bytes.LastIndexByte(text, '\n')+1:]
	name, query, _ := bytes.Cut(last, []byte("?"))

	isKeptUpstream := bytes.Contains(query, []byte(link.HintParam+"="))
	isLive := l.Tracked.Show != "" || s.Streams.IsPublished(l.Tracked.Stream) // a show's last segment follows its end
	if isKeptUpstream || m3u8.IsMaster(text) || !isLive {
		return
	}

	key := shelfKey{playlist: l.Tracked.Playlist, vhost: s.vhostOf(l.Host), show: l.Tracked.Show}
	isOnlyContext := bytes.HasPrefix(query, []byte(link.ContextParam+"=")) && !slices.Contains(query, '&')
	if len(query) > 0 && !isOnlyContext {
		key.audience = l.Tracked.Audience
		key.client = l.Tracked.Client
	}

	end := crc32.ChecksumIEEE(name)
	sh := s.watch(key, l, end)
	if sh == nil {
		return
	}

	s.fill(sh, l, new(m3u8.Parse(string(text))), end)
}

// watch notes a request for a playlist. It returns the shelf if that may lack some of its files.
func (s *Store) watch(key shelfKey, l *Listing, end uint32) *shelf {
	s.mu.Lock()
	defer s.mu.Unlock()

	sh := s.shelves[key]
	if sh == nil {
		if int64(len(s.shelves)) >= key.share(maxShelves) {
			return nil
		}

		sh = &shelf{key: key, run: l.Run}
		s.shelves[key] = sh
	}

	if l.Run > sh.run {
		s.startRun(sh, l)
	}

	sh.watched = time.Now()
	if sh.end == end || sh.watched.Before(sh.paused) {
		return nil
	}

	return sh
}

// startRun leaves a shelf's files to expire. An origin that starts again writes other media under their names.
func (s *Store) startRun(sh *shelf, next *Listing) {
	for _, f := range s.files {
		isOfHandoff := f.shelf == nil && f.reader != nil && f.reader.Tracked.Playlist == sh.key.playlist && f.reader.Run < next.Run
		if (f.shelf == sh || isOfHandoff) && f.key.Origin == route.FingerprintOf(next.Origin) {
			f.isOnlyHere.Store(true)
		}
	}

	*sh = shelf{key: sh.key, run: next.Run, target: sh.target, reserved: sh.reserved}
}

// fill requests the new segments one after another, newest first, so that a first viewer causes no burst.
func (s *Store) fill(sh *shelf, l *Listing, media *m3u8.Media, end uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if sh.run != l.Run { // a late response
		return
	}

	sh.target = media.Target
	if media.Ended || media.HasParts || media.HasRanges {
		sh.paused = time.Now().Add(TTL)
		return
	}

	sh.end = end
	q := s.newQueue(l, sh)
	var length time.Duration
	for _, segment := range slices.Backward(media.Segments[max(len(media.Segments)-maxKept, 0):]) {
		if segment.Sequence < sh.next || length >= continuity.KeptWindow {
			break
		}

		q.addSegment(&segment)
		if q.isFull { // the next version tries the others again
			return
		}

		length += segment.Duration()
	}

	sh.next = media.Next.Segment
}

// reserve reports whether there is room for a playlist that has a segment of some bytes. sh may be nil.
func (s *Store) reserve(sh *shelf, size int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if sh == nil {
		return true
	}

	more := max(minKept*min(size, s.Space.Size)-sh.reserved, 0)
	isFull := s.reserved+more > sh.key.share(s.Space.Size)
	if s.shelves[sh.key] != sh || (isFull && sh.reserved == 0) { // a stream that is kept stays so
		return false
	}

	sh.reserved += more
	s.reserved += more

	return true
}

func (s *Store) isIdle(sh *shelf, now time.Time) bool {
	return now.Sub(sh.watched) > max(s.Hold, 3*sh.target)
}
