package httpstream

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy/httpstream/cache"
	"srsx/proxy/httpstream/continuity"
)

// The delivery directives of low latency (rfc8216bis section 6.2.5).
const (
	reloadSegment = "_HLS_msn"
	reloadPart    = "_HLS_part"
	reloadDelta   = "_HLS_skip"
)

// fetchPlaylist fetches an edition of a playlist: the newest, or with a position the first
// that has it, which upstream holds back until then. known is the last that there was, if
// it is not what the item was.
func (s *Server) fetchPlaylist(want wanted, known answered, reload *position) cache.Fetch[answered] {
	return func(ctx context.Context, item, was *cache.Item[answered]) error {
		if was != nil && known.status == 0 {
			known, _ = was.Wait(ctx) // it is there
		}
		if known.status == http.StatusOK {
			want.query, want.own = known.query, known.own
		}
		err := s.fetchEdition(ctx, item, want, &known, reload)
		if errors.Is(err, errAnswer) && ctx.Err() == nil { // the connection died: upstream may have, and be elsewhere now
			err = s.fetchEdition(ctx, item, want, &known, reload)
		}
		if sections := s.standIn(ctx, want.tracked(), lb.Origin{}, 0, err); sections != nil {
			return s.keepSections(item, want, &known, upstreamEdition{sections: sections, header: madeHeader(), at: time.Now()})
		}
		return err
	}
}

// tracked describes the request by which a playlist is fetched for all viewers.
func (w *wanted) tracked() continuity.Request { return tracked(w.stream, &w.path, w.of) }

// upstreamEdition is a playlist before it has its hints.
type upstreamEdition struct {
	sections []continuity.Section
	header   http.Header
	at       time.Time
	own      []string // hosts by which it was fetched
}

// fetchEdition fetches an edition and keeps it.
func (s *Server) fetchEdition(ctx context.Context, item *cache.Item[answered], want wanted, known *answered, reload *position) error {
	by, err := s.pulling(ctx, &want)
	if err != nil {
		return err
	}
	defer s.pulls.leave(by)
	request := want.tracked()
	a, text, err := s.pullPlaylist(ctx, &want, by, reload)
	if err != nil {
		if ctx.Err() == nil { // else no viewer wants it any more
			s.pulls.drop(by, err)
		}
		return err
	}
	e := upstreamEdition{header: make(http.Header), at: saidAt(a.Response), own: append([]string{a.Request.Host}, a.origin.Endpoints.HTTP...)}
	if a.StatusCode == http.StatusOK {
		s.passHeader(e.header, a.Response)
		s.pulls.lengthen(by, readMedia(text).target)
		if e.sections = s.playlists.Continue(ctx, request, a.origin.ID, fingerprintOf(a.origin), text); e.sections == nil {
			e.sections = []continuity.Section{{Text: text, Origin: fingerprintOf(a.origin)}}
		}
	} else if e.sections = s.standIn(ctx, request, a.origin, a.StatusCode, nil); e.sections == nil {
		s.pulls.drop(by, refusedBy(a.StatusCode)) // nothing is there to hold
		return item.Begin(answered{stream: want.stream, status: a.StatusCode, at: e.at, query: want.query, own: want.own}, 0, errorLife)
	}
	return s.keepSections(item, want, known, e)
}

// keepSections puts the hints into an edition and keeps it.
func (s *Server) keepSections(item *cache.Item[answered], want wanted, known *answered, e upstreamEdition) error {
	what := answered{stream: want.stream, status: http.StatusOK, header: e.header, at: e.at, query: want.query, own: want.own, run: anyRun}
	for _, name := range ofOriginal {
		what.header.Del(name)
	}
	want.describe(what.header)
	var text []byte
	for _, section := range e.sections {
		text = append(text, section.Text...)
	}
	last := e.sections[len(e.sections)-1]
	if what.media = readMedia(text); what.media.target > 0 {
		what.run = runOf(known, &what.media)
		what.announced = announcedIn(last, want, what.run)
	}
	key, run := s.config.HintKey(), what.run
	sealing := func(section continuity.Section) *rewrite {
		edit, origin := s.rewriteOf(section, want.path.Path, e.own), section.Origin
		edit.seal = func(uri, query string) string {
			return key.seal(origin, want.stream, sealed{run: run, query: query}, uri, time.Now())
		}
		return edit
	}
	switch {
	case !hasMagic(text): // another page, or a manifest of DASH
	case isMaster(text):
		what.edit = sealing(last) // each viewer gets it with a query of its own
	default:
		text = text[:0]
		for _, section := range e.sections {
			hinted, err := sealing(section).all(section.Text)
			if err != nil {
				return err
			}
			text = append(text, hinted...)
		}
	}
	defer item.Rename(want.name())
	return keepEdition(item, what, text)
}

// ofOriginal are headers that do not fit a playlist once it is changed and kept.
var ofOriginal = []string{ //nolint:gochecknoglobals // a constant list
	"Accept-Ranges", "Age", "Cache-Control", "Content-Length", "Content-Md5", "Date", "Digest", "Etag", "Expires", "Last-Modified", "Pragma",
}

// keepEdition puts an edition into the cache, and what a player needs that has the one
// before.
func keepEdition(item *cache.Item[answered], what answered, text []byte) error {
	what.header.Set("Cache-Control", maxAge(what.media.fresh()))
	what.head = headOf(what.header)
	if delta := what.media.delta(text); delta != nil {
		what.delta = int64(len(text))
		text = append(text, delta...)
	}
	if err := item.Begin(what, int64(len(text)), what.media.fresh()); err != nil {
		return err
	}
	_, err := item.Write(text)
	return err
}

// pullPlaylist asks upstream for a playlist. SRS gives each client a context, by a master
// that leads back to the same playlist: that context is ours, and what viewers want is what
// it leads to. want.query is then the one to ask with.
func (s *Server) pullPlaylist(ctx context.Context, want *wanted, by *viewer, reload *position) (answer, []byte, error) {
	const tries = 3
	for try := 1; ; try++ {
		response, origin, err := s.pull(ctx, want, by, s.originQuery(want.tracked(), by.session.Origin(), reload.in(want.query)), 0)
		if err != nil {
			return answer{}, nil, err
		}
		text, err := readPlaylist(response)
		if err != nil {
			return answer{}, nil, err
		}
		query, ok := contextOf(text, want.path.Path)
		if !ok || try == tries {
			return answer{Response: response, origin: origin, viewer: by}, text, nil
		}
		want.query = query
	}
}

// readPlaylist reads and closes an answer.
func readPlaylist(response *http.Response) ([]byte, error) {
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, nil
	}
	body, err := uncompressed(response)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(body, maxPlaylist+1))
	switch {
	case err != nil:
		return nil, cutShort(err)
	case len(text) > maxPlaylist:
		return nil, errPlaylist
	}
	return text, nil
}

// isMaster reports whether a playlist leads to others.
func isMaster(text []byte) bool {
	return hasMagic(text) && bytes.Contains(text, []byte("#EXT-X-STREAM-INF:"))
}

// contextOf returns the query by which a master leads to the playlist that was asked for
// itself, if that is all it does.
func contextOf(text []byte, asked string) (query string, ok bool) {
	if !isMaster(text) {
		return "", false
	}
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		u, err := (&url.URL{Path: asked}).Parse(string(line))
		if err != nil || u.Path != asked || !u.Query().Has("hls_ctx") || query != "" {
			return "", false
		}
		query = u.RawQuery
	}
	return query, query != ""
}

// in returns a query that asks for a position.
func (p *position) in(query string) string {
	if p == nil {
		return query
	}
	if query != "" {
		query += "&"
	}
	query += reloadSegment + "=" + strconv.Itoa(p.segment)
	if p.part != wholeSegment {
		query += "&" + reloadPart + "=" + strconv.Itoa(p.part)
	}
	return query
}

// anyRun is the run of what has its name for good.
const anyRun = "0"

// runOf names the run of a stream that an edition is of. A stream that starts anew uses its
// names again, for other media: then its sequence goes back, or nobody has looked for so
// long that it may have.
func runOf(before *answered, now *media) string {
	last := &before.media
	if last.over && *last == *now { // a recording
		return before.run
	}
	if last.target > 0 && time.Since(before.at) < 3*last.target && now.first >= last.first && !last.next.after(now.next) {
		return before.run
	}
	return strconv.FormatInt(time.Now().UnixMilli(), 36)
}

// announcedIn returns the name in the cache of the part that a playlist announces.
func announcedIn(last continuity.Section, of wanted, run string) string {
	_, hint, ok := bytes.Cut(last.Text, []byte("\n#EXT-X-PRELOAD-HINT:TYPE=PART,"))
	if !ok {
		return ""
	}
	hint, _, _ = bytes.Cut(hint, []byte("\n"))
	_, uri, _ := bytes.Cut(hint, []byte(`URI="`))
	uri, _, _ = bytes.Cut(uri, []byte(`"`))
	u, err := of.path.Parse(string(uri))
	if err != nil {
		return ""
	}
	of.path, of.of, of.run = url.URL{Path: u.Path}, ofResource(withRun(u.RawQuery, last.Run)), run
	return of.name()
}

// all returns a playlist with its hints. They make a hostile one many times longer.
func (r *rewrite) all(text []byte) ([]byte, error) {
	const longest = 8 * maxPlaylist
	out := &bounded{left: longest}
	to := bufio.NewWriter(out)
	err := r.copy(to, bufio.NewReaderSize(bytes.NewReader(text), maxLine))
	if err == nil {
		err = to.Flush()
	}
	return out.Bytes(), err
}

// bounded is a buffer that takes so much and no more.
type bounded struct {
	bytes.Buffer

	left int
}

func (b *bounded) Write(p []byte) (int, error) {
	if b.left -= len(p); b.left < 0 {
		return 0, fmt.Errorf("%w once it has its hints", errPlaylist)
	}
	return b.Buffer.Write(p)
}
