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
	"time"

	"srsx/test/judge"
)

const (
	reloadInterval = 500 * time.Millisecond
	loadTimeout    = 10 * time.Second // as in hls.js
)

// playlist is what a player needs of a media playlist or a master playlist (RFC 8216, section 4.3).
type playlist struct {
	master, ended bool
	sequence      int // of the first entry
	entries       []playlistEntry
}

type playlistEntry struct {
	url           *url.URL
	discontinuity bool
}

// playHLS starts at the newest segment and follows the media sequence. Like common players it skips
// a segment that does not load, and gives up when the playlist does not.
func playHLS(ctx context.Context, from server, to *judge.Recording) error {
	address, err := url.Parse(from.playlist())
	if err != nil {
		return err
	}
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
			next = list.sequence + len(list.entries) - 1
		}
		for i, e := range list.entries {
			if list.sequence+i < next {
				continue
			}
			next = list.sequence + i + 1
			if e.discontinuity {
				to.Discontinuity()
			}
			if segment, err := load(ctx, e.url); err == nil {
				to.Add(segment, time.Now())
			}
		}
		if !sleep(ctx, reloadInterval) {
			return ctx.Err()
		}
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
	var entry playlistEntry
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		tag, value, _ := strings.Cut(line, ":")
		switch {
		case tag == "#EXT-X-STREAM-INF":
			list.master = true
		case tag == "#EXT-X-ENDLIST":
			list.ended = true
		case tag == "#EXT-X-DISCONTINUITY":
			entry.discontinuity = true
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
