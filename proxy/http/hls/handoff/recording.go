package handoff

import (
	"bytes"
	"context"
	"time"

	"srsx/proxy/http/hls/handoff/seam"
	"srsx/proxy/media/m3u8"
)

// maxDownloads bounds the segments that a recording fetches at once. On a long link, one connection is
// hardly faster than the stream, so it would never catch up.
const maxDownloads = 3

// recording holds the consecutive segments that a [handoff] has read from one origin. They download in the
// background, so that one origin does not hold up the other.
type recording struct {
	reader segmentReader

	listing *listing // the latest
	first   int      // the origin's number of the first file
	files   []recordedFile
	loaded  int       // number of files, from the first on, whose download is over
	end     time.Time // when the last file ended
	timed   bool      // end is from a segment that was seen to appear
}

type recordedFile struct {
	download

	listed   m3u8.Segment
	duration time.Duration
	result   <-chan download // nil until the download starts
}

// update takes an origin's new segments. An empty recording starts with those of the last period.
func (r *recording) update(ctx context.Context, change playlistChange, period time.Duration) {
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

	r.add(ctx, l, from)
	if !r.timed || change.seen.Before(r.end) { // a poll is never early
		r.end = change.seen
	}
	r.timed = true
}

// add starts to download the segments of a playlist from a number on.
func (r *recording) add(ctx context.Context, l *listing, from int) {
	r.listing = l
	if len(r.files) == 0 {
		r.first = from
	}
	for _, s := range l.Segments[from-l.Segments[0].Sequence:] {
		r.files = append(r.files, recordedFile{listed: s, duration: s.Duration()})
		r.end = r.end.Add(s.Duration())
	}

	r.startDownloads(ctx)
}

func (r *recording) startDownloads(ctx context.Context) {
	for i := r.loaded; i < min(len(r.files), r.loaded+maxDownloads); i++ {
		if file := &r.files[i]; file.result == nil {
			file.result = r.reader.startDownload(ctx, &file.listed)
		}
	}
}

// pending returns the channel of the next file to pass to take, or nil if all are loaded.
func (r *recording) pending() <-chan download {
	if r.loaded == len(r.files) {
		return nil
	}

	return r.files[r.loaded].result
}

func (r *recording) take(ctx context.Context, file download) {
	r.files[r.loaded].download = file
	r.loaded++
	r.startDownloads(ctx)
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
func (r *recording) segments() []seam.Segment {
	segments := make([]seam.Segment, r.loaded)
	for i, f := range r.files[:r.loaded] {
		segments[i] = seam.Segment{Body: f.body, Start: time.Duration(r.endOf(i).UnixNano()), Duration: f.duration}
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
