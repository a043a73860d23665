package fetch

import (
	"bytes"
	"context"
	"time"

	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
)

// recording holds the consecutive segments that a [handoff] has read from one origin. They download in the
// background and side by side: on a long link, one connection is hardly faster than the stream.
type recording struct {
	*reader

	listing *listing // the latest
	first   int      // the origin's number of the first file
	files   []recordedFile
	loaded  int       // number of files, from the first on, whose download is over
	end     time.Time // when the last file ended
	timed   bool      // end is from a segment that was seen to appear
}

type recordedFile struct {
	file     *store.File
	body     []byte // a copy; nil: it is private, has found no room, or has broken off
	duration time.Duration
}

// update takes an origin's new segments. An empty recording starts with those of the last period.
func (r *recording) update(change playlistChange, period time.Duration) {
	l := change.listing
	if l == nil {
		return
	}

	from := r.first + len(r.files)
	if len(r.files) == 0 {
		from = l.startOfLast(period)
	}
	if from < l.Segments[0].Sequence || from >= l.Next.Segment { // the origin has started again
		return
	}

	r.add(l, from)
	if !r.timed || change.seen.Before(r.end) { // a poll is never early
		r.end = change.seen
	}
	r.timed = true
}

// add starts to download the segments of a playlist from a number on.
func (r *recording) add(l *listing, from int) {
	r.listing = l
	if len(r.files) == 0 {
		r.first = from
	}
	for _, s := range l.Segments[from-l.Segments[0].Sequence:] {
		r.files = append(r.files, recordedFile{file: r.fetcher.Store.Fetch(&r.Listing, &s), duration: s.Duration()})
		r.end = r.end.Add(s.Duration())
	}
}

// pending returns a channel that is closed when take can have the next file, or nil if all are loaded.
func (r *recording) pending() <-chan struct{} {
	if r.loaded == len(r.files) {
		return nil
	}

	return r.files[r.loaded].file.Start()
}

// take copies the body of that file. Its memory counts until ctx ends.
func (r *recording) take(ctx context.Context) {
	next := &r.files[r.loaded]
	r.loaded++

	item := next.file.Open(ctx, r.Permit, r.Tracked.Stream)
	if item == nil {
		return
	}
	defer item.Release()

	memory := r.fetcher.handoffMemory
	size := item.Size()

	fits := memory.TryAcquire(size)
	if fits {
		context.AfterFunc(ctx, func() { memory.Release(size) })
		next.body = store.ReadAll(ctx, item)
	}
}

// skipPending leaves the pending files without a body. Players then get them from their origin.
func (r *recording) skipPending() { r.loaded = len(r.files) }

// endOf returns when the first count files ended.
func (r *recording) endOf(count int) time.Time {
	end := r.end
	for _, f := range r.files[count:] {
		end = end.Add(-f.duration)
	}
	return end
}

// segments returns the files that are loaded.
func (r *recording) segments() []continuity.Recorded {
	segments := make([]continuity.Recorded, r.loaded)
	for i, f := range r.files[:r.loaded] {
		segments[i] = continuity.Recorded{Body: f.body, Start: time.Duration(r.endOf(i).UnixNano()), Duration: f.duration}
	}
	return segments
}

// save makes players get a body in place of a file, and reports whether it differs.
func (r *recording) save(index int, body []byte) (isCut bool) {
	f := r.files[index]
	if len(body) == 0 || bytes.Equal(body, f.body) {
		return false
	}

	f.file.Replace(body)

	return true
}

// listing is a media playlist that a [handoff] can shorten. It has at least one segment.
type listing struct {
	m3u8.Media

	text string
}

// parseListing returns nil for a playlist with no segment or too many, and for one with byte ranges
// or parts. Players of parts have nearly all of the open segment.
func parseListing(text string) *listing {
	m := m3u8.Parse(text)
	if m.Target == 0 || len(m.Segments) == 0 || m.HasParts || m.HasRanges {
		return nil
	}
	return &listing{Media: m, text: text}
}

// startOfLast returns the number of the first segment that ends within the last period. It does not
// go back to an earlier publisher's.
func (l *listing) startOfLast(period time.Duration) int {
	i := len(l.Segments) - 1
	for i > 0 && !l.Segments[i].Marked {
		period -= l.Segments[i].Duration()
		if period < 0 {
			break
		}
		i--
	}
	return l.Segments[i].Sequence
}

// next returns the number after the last segment, or 0 for a nil listing.
func (l *listing) next() int {
	if l == nil {
		return 0
	}
	return l.Next.Segment
}
