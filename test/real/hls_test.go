//go:build full

package real

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

const (
	reloadInterval = 500 * time.Millisecond
	loadTimeout    = 10 * time.Second // as in hls.js
)

// playlist is what a player needs of a media playlist or a master playlist (RFC 8216, section 4.3).
type playlist struct {
	text          string
	master, ended bool
	sequence      int // of the first entry
	entries       []playlistEntry
	alternatives  []*url.URL // of EXT-X-MEDIA
}

type playlistEntry struct {
	url           *url.URL
	discontinuity bool
	isGap         bool // players do not load it
}

// playHLS starts at the newest segment and follows the media sequence. Like common players it skips
// a segment that does not load, and gives up when the playlist does not.
func playHLS(ctx context.Context, from server, kind clips.Kind, to *judge.Recording) error {
	address, err := url.Parse(from.playlist())
	if err != nil {
		return err
	}

	var probes sync.WaitGroup
	defer probes.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	next := -1 // the number of the next segment
	for {
		list, err := loadPlaylist(ctx, address)
		switch {
		case err != nil:
			return fmt.Errorf("playlist: %w", err)
		case list.ended:
			return errors.New("the playlist has ended")
		case list.master && len(list.entries) > 0:
			address = list.entries[0].url
			list.entries = nil
		case next < 0 && len(list.entries) > 0:
			next = max(list.sequence+len(list.entries)-1, firstPlayable(from, kind))
		}

		if !list.master {
			to.Playlists.Add(list.text)
		}

		for i, e := range list.entries {
			if list.sequence+i < next {
				continue
			}
			next = list.sequence + i + 1
			if e.discontinuity {
				to.Discontinuity()
			}
			if e.isGap {
				continue
			}

			segment, err := load(ctx, e.url)
			noteIfMissing(to, list.sequence+i, err)
			if err == nil {
				to.Add(segment, time.Now())
			}

			if e.discontinuity || seatOf(ctx).host == nil { // a line has no room for more: MediaMTX ignores the range
				probes.Go(func() { list.probeBefore(ctx, i, to) })
			}
		}
		if !sleep(ctx, reloadInterval) {
			return ctx.Err()
		}
	}
}

// firstPlayable returns the number of the first segment at which ffmpeg can start. If sound arrives first, SRS calls
// HEVC "H.264" at the start of segment 0 (SrsHlsMuxer::segment_open), and ffmpeg then decodes no picture at all.
func firstPlayable(from server, kind clips.Kind) int {
	if kind.HEVC && from.kind == realorigin.SRS {
		return 1
	}

	return 0
}

// probeBefore asks for the first byte of what a slower player would load when an entry is new: a segment in the
// middle, and at a discontinuity all earlier ones.
func (l playlist) probeBefore(ctx context.Context, newest int, to *judge.Recording) {
	for i, e := range l.entries[:newest] {
		if !e.isGap && (i == newest/2 || l.entries[newest].discontinuity) {
			noteIfMissing(to, l.sequence+i, probe(ctx, e.url))
		}
	}
}

func probe(ctx context.Context, address *url.URL) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), http.NoBody)
	if err != nil {
		return err
	}

	request.Header.Set("Range", "bytes=0-0")
	response, err := seatOf(ctx).http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	_, err = io.Copy(io.Discard, response.Body)
	if response.StatusCode >= http.StatusBadRequest {
		return statusError(response.StatusCode)
	}

	return err
}

// noteIfMissing counts what no retry can mend. Other failures count as a pause or a loss.
func noteIfMissing(to *judge.Recording, number int, err error) {
	status, isAnswer := errors.AsType[statusError](err)
	if isAnswer && status < http.StatusInternalServerError {
		to.Playlists.NoteMissing(number, err)
	}
}

// load tries twice more after a timeout or a 5xx on a line, as hls.js does. On loopback, those are the server's fault.
func load(ctx context.Context, address *url.URL) ([]byte, error) {
	for retries := 2; ; retries-- {
		data, err := loadOnce(ctx, address)
		status, _ := errors.AsType[statusError](err)
		mayPass := errors.Is(err, context.DeadlineExceeded) || status >= http.StatusInternalServerError
		if !mayPass || retries == 0 || seatOf(ctx).host == nil {
			return data, err
		}

		sleep(ctx, time.Second)
	}
}

func loadOnce(ctx context.Context, address *url.URL) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	body, err := get(ctx, address.String())
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func loadPlaylist(ctx context.Context, address *url.URL) (list playlist, err error) {
	text, err := load(ctx, address)
	if err != nil {
		return list, err
	}
	list.text = string(text)

	var entry playlistEntry
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		tag, value, _ := strings.Cut(line, ":")
		switch {
		case tag == "#EXT-X-STREAM-INF":
			list.master = true
		case tag == "#EXT-X-MEDIA":
			_, link, _ := strings.Cut(value, `URI="`)
			link, _, _ = strings.Cut(link, `"`)
			entry.url, err = address.Parse(link)
			list.alternatives = append(list.alternatives, entry.url)
		case tag == "#EXT-X-ENDLIST":
			list.ended = true
		case tag == "#EXT-X-DISCONTINUITY":
			entry.discontinuity = true
		case tag == "#EXT-X-GAP":
			entry.isGap = true
		case tag == "#EXT-X-MEDIA-SEQUENCE":
			list.sequence, err = strconv.Atoi(value)
		case line != "" && line[0] != '#':
			entry.url, err = address.Parse(line)
			list.entries = append(list.entries, entry)
			entry = playlistEntry{}
		}
		if err != nil {
			return list, err
		}
	}
	return list, nil
}
