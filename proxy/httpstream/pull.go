package httpstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/httpstream/cache"
)

// wanted is what a viewer asks an edge for, in terms of what is asked upstream for all who
// want the same.
type wanted struct {
	stream lb.Stream
	client netip.AddrPort    // who wants it first: its limits hold for a stream that is new here
	hops   string            // that it came through
	path   url.URL           // and nothing else of it
	own    string            // the viewer's own query: upstream sees that of who asks first, or Config.UpstreamQuery
	query  string            // for upstream
	of     string            // of the query what is of the resource, and no viewer's or pull's
	run    string            // of the stream; empty: no playlist of ours names it
	guess  bool              // the stream is that which the name looks like
	origin *lb.Origin        // that wrote it, if it is known
	wrote  proxy.Fingerprint // of that origin, also when it is gone; zero: no hint tells
}

// wantedBy reads a request.
func (s *Server) wantedBy(r *http.Request, k kind) (wanted, error) {
	w := wanted{
		client: s.config.Trusted.ClientOf(r), hops: r.Header.Get(proxy.HopHeader),
		path: url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath}, own: ownQuery(r.URL.RawQuery),
	}
	said, origin, ok := s.hintOf(r)
	if ok {
		w.stream, w.run, w.query, w.of = said.stream, said.sealed.run, said.sealed.query, ofResource(said.sealed.query)
		if k != playlist {
			w.origin, w.wrote = origin, said.origin
		}
		return w, nil
	}
	w.query = cmp.Or(s.config.UpstreamQuery, w.own)
	var err error
	if k == playlist {
		w.stream, err = s.streamOfPlaylist(r)
	} else if w.stream, w.guess = s.guessStream(r); !w.guess {
		err = errNoSegment
	}
	return w, err
}

// ownQuery is what a viewer brought along: its URL's query without what is ours or asks for
// an edition.
func ownQuery(query string) string {
	own := without(query, func(part string) bool {
		return part == "" || strings.HasPrefix(part, hintParameter+"=") || strings.HasPrefix(part, "_HLS_")
	})
	return strings.ReplaceAll(own, `"`, "%22") // it may come to stand in an attribute
}

// ofResource is what tells apart things of one path, of a query that the origin wrote: not
// that which is another for each pull.
func ofResource(query string) string {
	return without(query, func(part string) bool {
		return strings.HasPrefix(part, "hls_ctx=") || strings.HasPrefix(part, hintParameter+"=")
	})
}

func without(query string, unwanted func(part string) bool) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), unwanted), "&")
}

// name is that of what is wanted in the cache.
func (w *wanted) name() string {
	return strings.Join([]string{w.stream.VHost, w.run, w.path.Path, w.of}, sealMark)
}

// describe says what it is, where the origin has not.
func (w *wanted) describe(h http.Header) {
	if h.Get("Content-Type") != "" {
		return
	}
	ext := path.Ext(w.path.Path)
	known := map[string]string{".m3u8": "application/vnd.apple.mpegurl", ".ts": "video/MP2T"}
	h.Set("Content-Type", cmp.Or(known[ext], mime.TypeByExtension(ext), "application/octet-stream"))
}

// guesses are how many names that no playlist has told may turn out wrong a second, of one
// stream. Beyond that they are not asked for.
const guesses = 20

func newGuesses() *rate.Limiter { return rate.NewLimiter(guesses, guesses) }

// pulling opens the session by which a stream is fetched for all its viewers, or joins it.
// s.pulls.leave must follow.
func (s *Server) pulling(ctx context.Context, want *wanted) (*viewer, error) {
	return s.pulls.enter(ctx, viewerKey{stream: want.stream},
		func(o lb.Origin) bool { return s.holds(want.stream, o) },
		func(ctx context.Context) (proxy.Session, error) {
			return s.config.Upstream.Open(ctx, proxy.Request{Stream: want.stream, Protocol: lb.HTTP, Kind: "pull", Client: want.client, Admitted: true})
		})
}

// errGuess refuses a name that is probably made up, as many were.
var errGuess = fmt.Errorf("%w: too many that do not exist were asked for", errNoSegment)

// pull asks upstream for what is wanted, from an offset on.
func (s *Server) pull(ctx context.Context, want *wanted, by *viewer, query string, from int64) (*http.Response, lb.Origin, error) {
	if want.guess && by.guesses.Tokens() < 1 {
		return nil, lb.Origin{}, errGuess
	}
	r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: want.path.Path, RawPath: want.path.RawPath, RawQuery: query}, Header: http.Header{}}
	if want.stream.VHost != lb.DefaultVHost {
		r.Host = want.stream.VHost
	}
	r.Header.Set("User-Agent", "srsx")
	r.Header.Set(proxy.HopHeader, want.hops)
	if from > 0 {
		r.Header.Set("Range", "bytes="+strconv.FormatInt(from, 10)+"-")
	}
	wait := s.config.AnswerTimeout
	if strings.Contains(query, reloadSegment+"=") || want.run != "" { // see patience
		wait = max(wait, s.pulls.holdOf(by))
	}
	response, origin, err := s.fetch(r.WithContext(ctx), by.session, want.origin, wait)
	if err == nil && response.StatusCode >= http.StatusBadRequest && want.guess {
		by.guesses.Allow()
	}
	return response, origin, err
}

// answered is what an edge knows of something that it keeps.
type answered struct {
	stream  lb.Stream
	status  int         // other than 200: there is no body
	header  http.Header // for viewers
	at      time.Time   // when upstream said so
	unsized bool        // it came without a length

	media media
	run   string   // see sealed
	query string   // that led to it
	own   string   // query of the viewer in whose words upstream was asked
	delta int64    // how much of the body is the whole playlist, if a delta follows; 0: none does
	edit  *rewrite // of a master, which each viewer gets with its own query in it

	head []byte // of the answer to a plain request, but for what differs from one to the next

	announced string // name in the cache of the part that is being made; empty: there is none
}

const (
	errorLife   = time.Second      // of an answer that is none
	guessedLife = 10 * time.Second // of what may be another thing under the same name soon
	segmentLife = time.Hour        // of what has its own name: room runs out sooner
)

// errUnshared has each viewer ask upstream for itself.
var errUnshared = errors.New("not for a shared cache")

// fetchSegment fetches what a playlist names.
func (s *Server) fetchSegment(want wanted) cache.Fetch[answered] {
	return func(ctx context.Context, item, _ *cache.Item[answered]) error {
		by, err := s.pulling(ctx, &want)
		if err != nil {
			return err
		}
		defer s.pulls.leave(by)
		defer item.Rename(want.name())
		response, origin, err := s.pull(ctx, &want, by, want.query, 0)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		what := answered{stream: want.stream, status: response.StatusCode, header: make(http.Header), at: saidAt(response), own: want.own}
		what.unsized = response.ContentLength < 0
		switch {
		case isLost(want.wrote, origin, what.status):
			return errSegmentLost
		case what.status >= http.StatusBadRequest:
			return item.Begin(what, 0, errorLife)
		case what.status != http.StatusOK, isPrivate(response.Header):
			return errUnshared
		}
		s.passHeader(what.header, response)
		for _, name := range []string{"Age", "Cache-Control", "Expires", "Pragma", "Content-Length", "Date"} {
			what.header.Del(name)
		}
		life, said := segmentLife, ", immutable"
		if want.run == "" {
			life, said = guessedLife, ""
		}
		what.header.Set("Cache-Control", maxAge(life)+said)
		what.header.Set("Accept-Ranges", "bytes")
		want.describe(what.header)
		what.head = headOf(what.header)
		if err = item.Begin(what, response.ContentLength, life); err != nil {
			return err
		}
		return s.copyWhole(ctx, item, response, func(from int64) (*http.Response, error) {
			again, _, err := s.pull(ctx, &want, by, want.query, from)
			return again, err
		})
	}
}

// copyWhole copies a body into the cache. If it is cut short, again fetches the rest,
// from where it ended and perhaps from elsewhere, and no viewer notices.
func (s *Server) copyWhole(ctx context.Context, item io.Writer, response *http.Response, again func(from int64) (*http.Response, error)) error {
	const tries = 3
	size, got := response.ContentLength, int64(0)
	for try := 1; ; try++ {
		n, read, written := s.copyTo(item, response.Body)
		got += n
		if read == nil || written != nil || size < 0 || try == tries || ctx.Err() != nil {
			return errors.Join(written, cutShort(read))
		}
		rest, err := again(got)
		if err != nil {
			return errors.Join(cutShort(read), err)
		}
		defer rest.Body.Close()
		if rest.StatusCode != http.StatusPartialContent || rest.Header.Get("Content-Range") != fmt.Sprintf("bytes %d-%d/%d", got, size-1, size) {
			return cutShort(read)
		}
		response = rest
	}
}

// copyTo copies what comes, and tells errors of reading from those of writing.
func (s *Server) copyTo(to io.Writer, from io.Reader) (n int64, read, written error) {
	buffer := s.pools.buffer()
	defer s.pools.putBuffer(buffer)
	for {
		got, err := from.Read(*buffer)
		if got > 0 {
			if _, written = to.Write((*buffer)[:got]); written != nil {
				return n, nil, written
			}
			n += int64(got)
		}
		if errors.Is(err, io.EOF) {
			return n, nil, nil
		}
		if err != nil {
			return n, err, nil
		}
	}
}

// saidAt is when an answer was made: a cache further up tells its age (RFC 9111 section
// 4.2.3).
func saidAt(response *http.Response) time.Time {
	const oldest = 24 * time.Hour
	age, err := strconv.ParseUint(response.Header.Get("Age"), 10, 31)
	if err != nil {
		age = 0
	}
	return time.Now().Add(-min(time.Duration(age)*time.Second, oldest)) //nolint:gosec // 31 bits
}

// maxAge tells caches that are nearer to the viewers how long they may keep something.
func maxAge(life time.Duration) string {
	if life < time.Second {
		return "no-cache"
	}
	return "max-age=" + strconv.Itoa(int(life/time.Second))
}

// isPrivate reports whether the origin forbids that viewers share an answer (RFC 9111
// section 3).
func isPrivate(h http.Header) bool {
	said := strings.ToLower(strings.Join(h.Values("Cache-Control"), ","))
	return strings.Contains(said, "private") || strings.Contains(said, "no-store")
}
