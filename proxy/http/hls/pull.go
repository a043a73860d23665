package hls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/cache"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/access"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

const (
	errorTTL   = time.Second
	guessedTTL = 10 * time.Second // without a run, the name may soon mean other media
	segmentTTL = time.Hour        // space runs out sooner

	// maxWrongGuesses limits the unlisted, missing names that reach upstream, per stream and second.
	maxWrongGuesses = 20
)

var (
	errUncacheable    = errors.New("response is not for a shared cache")
	errTooManyGuesses = fmt.Errorf("%w: too many requests for missing files", errNoSegment)
)

type cacheItem = cache.Item[*entry]

// entry describes a cached response. It is immutable once it is in the cache.
type entry struct {
	stream      lb.Stream
	status      int          // only 200 has a body
	header      http1.Header // for viewers; of a refusal, only the fields that tell them what to do
	created     time.Time    // at the origin
	unsized     bool         // a segment that came without a length
	viewerQuery string       // of the viewer that caused the fetch
	location    string       // of a redirect
	templates   []template   // if set, the body or location is rewritten for each viewer
	vary        []string     // see varyOf
	selection   string       // the values of those fields in the request

	// Playlists only.
	atOther    bool   // viewers go to the other address; see layout.go
	otherForm  string // the value of otherAddressField
	media      m3u8.Summary
	run        string // see hint
	query      string // that upstream answered
	fullSize   int64  // bytes of the full playlist; a delta update may follow in the body
	gzipSize   int64  // bytes of a compressed copy at the end of the body; 0: none
	preloadKey string // cache key of the announced part, if any
	unlinked   bool   // it lists a segment without a link
}

// template is a section of a cached body that has no hints yet.
type template struct {
	with *rewriter // copy it before use
	size int64     // bytes
}

// resource is a file as an edge fetches it for all viewers. It is immutable, because a fetch may
// outlive the request that started it.
type resource struct {
	server     *Server
	stream     lb.Stream
	vhost      string   // for upstream; it may be one that this peer does not list
	host       string   // the viewer's Host header if it names vhost, else vhost
	file       *url.URL // only the path
	hint       hint
	guess      bool // a segment without a hint of its own
	isPlaylist bool
	query      string // for upstream
	key        string // in the cache

	header  http.Header // for upstream; read only
	variant string      // the end of key, which stands for header
	login   string      // the Authorization in header; see login.go

	// Of the viewer. Its limits apply if the stream is new here.
	client      netip.AddrPort
	hops        string
	viewerQuery string
}

func newResource(r *request) *resource {
	res := &resource{
		server: r.server, stream: r.stream, file: &url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath},
		hint: r.hint, query: r.hint.query, guess: r.hint.short, vhost: r.upstreamVHost(),
		client: r.Client, hops: r.Header.Get(hop.Header), viewerQuery: viewerQuery(r.URL.RawQuery),
	}
	res.key = res.cacheKey(r.hint.run, r.URL, r.hint.query)
	res.host = res.vhost
	if urltext.BareHost(r.Host) == res.vhost {
		res.host = r.Host
	}
	if !r.hinted {
		res.query = res.unlistedQuery()
		res.guess = !r.isPlaylist
	}
	if !hasHint(res.query) { // an upstream peer needs the run to find a saved segment
		res.query = without(res.query, paramRun+"=")
	}
	res.isPlaylist = r.isPlaylist
	if r.isPlaylist {
		res.hint.fresh = false // a playlist comes from the stream's current origin
	}
	return res
}

// unlistedQuery returns the query for upstream in a request that no playlist has led to.
func (r *resource) unlistedQuery() string {
	return cmp.Or(r.server.config.UpstreamQuery, r.viewerQuery)
}

// fill implements [cache.Fetch].
func (r *resource) fill(ctx context.Context, item *cacheItem, previous *entry) error {
	if r.isPlaylist {
		return r.fillPlaylist(ctx, item, previous, nil)
	}
	return r.fillSegment(ctx, item)
}

// source returns the stream to pull. A peer that has listed the file finds its rendition itself.
func (r *resource) source() lb.Stream {
	if r.hint.stream.IsZero() || hasHint(r.query) {
		return r.stream
	}
	return r.server.sourceOf(r.stream, r.file)
}

// cacheKey names a file. query is the one that the origin wrote in its playlist.
func (r *resource) cacheKey(run string, file *url.URL, query string) string {
	return strings.Join([]string{r.vhost, run, identify.RawPath(file), resourceQuery(query)}, separator) + r.variant
}

// upstreamVHost returns the vhost that the origin would see in this request at a proxy.
func (r *request) upstreamVHost() string {
	vhosts := r.server.config.VHosts
	own := r.stream.VHost
	isInPath := strings.HasPrefix(r.URL.Path, "/"+own+"/"+r.stream.App+"/") && vhosts.Of(r.Host) != own
	if own != lb.DefaultVHost && !isInPath {
		return own
	}
	return cmp.Or(vhosts.Unlisted(r.Host, joinQuery(r.hint.query, r.URL.RawQuery)), lb.DefaultVHost)
}

// newRewriter returns an edge's rewriter for a response from hosts.
func (r *resource) newRewriter(section continuity.Section, hosts []string, run string) *rewriter {
	with := r.server.newRewriter(section, r.file.Path, append([]string{r.vhost, r.host}, hosts...))
	key := r.server.config.HintKey()
	origin := section.Origin
	stream := r.stream
	hintOf := func(l originURI) hint {
		h := hint{origin: origin, stream: stream, query: l.query}
		if !l.chosen {
			h.run = run + l.mark
		}
		return h
	}
	with.seal = func(l originURI) string { return key.seal(hintOf(l), l.file, time.Now()) }
	with.isGuarded = r.server.guards(stream, r.file)
	with.shorten = func(l originURI) string { return key.shorten(hintOf(l), l.file, time.Now()) }
	with.upstream.query = r.query
	return with
}

// notePulled ends a pull that has never brought a file, so that a made-up name holds no placement.
func (s *Server) notePulled(pull *session, status int) {
	switch {
	case status < http.StatusBadRequest:
		pull.noteServed()
	case !pull.served.Load() && !s.isPublished(pull.key.stream):
		s.pulls.end(pull, http1.StatusError(status))
	}
}

// originRequest allows for the time that upstream may hold a blocking reload or an announced part.
func (r *resource) originRequest(pull *session, query string) *http1.OriginRequest {
	out := r.server.config.Client.Pull(lb.Stream{VHost: r.vhost}, r.file, access.PullQuery(pull, withoutVariables(query)), r.hops)
	maps.Copy(out.Header, r.header)
	if r.hint.run != "" || strings.Contains(query, paramSegment+"=") {
		pull.allowBlocking(out)
	}
	return out
}

// fetchSegment requests the file from an offset on.
func (r *resource) fetchSegment(ctx context.Context, pull *session, offset int64) (*http1.Response, lb.Origin, error) {
	if r.guess && pull.wrongGuesses.Tokens() < 1 {
		return nil, lb.Origin{}, errTooManyGuesses
	}
	response, origin, err := r.send(ctx, pull, r.query, func(query string) *http1.OriginRequest {
		out := r.originRequest(pull, query)
		if offset > 0 {
			out.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		}
		return out
	})
	if err == nil && response.Status >= http.StatusBadRequest && r.guess {
		pull.wrongGuesses.Allow()
	}
	return response, origin, err
}

// newEntry describes a response, without upstream's caching headers.
func (r *resource) newEntry(response *http1.Response) *entry {
	e := &entry{stream: r.stream, status: response.Status, created: time.Now(), viewerQuery: r.viewerQuery}
	if age, err := strconv.ParseUint(response.Header.Get("Age"), 10, 31); err == nil { // RFC 9111 section 4.2.3
		e.created = e.created.Add(-min(time.Duration(age)*time.Second, 24*time.Hour))
	}
	if isRedirect(e.status) {
		header := response.AppendHeader(nil)
		e.location = strings.Clone(header.Get("Location"))
	}
	if e.status == http.StatusOK {
		e.header = slices.DeleteFunc(response.AppendHeader(nil), http1.IsCORS) // they depend on the viewer
		e.header.Del("Accept-Ranges", "Age", "Cache-Control", "Date", "Expires", "Pragma", "X-Cache")
		e.header.Del("Set-Cookie", "Set-Cookie2", "Authentication-Info") // they answer the first viewer's token
	}
	if e.status >= http.StatusBadRequest { // RFC 9110 sections 10.2.3 and 15.5.2
		e.header = slices.DeleteFunc(response.AppendHeader(nil), func(f http1.Field) bool {
			return f.Name != challengeField && f.Name != "Retry-After"
		})
	}
	e.vary = varyOf(response.Header)
	e.selection = selection(r.header, e.vary)
	for i, f := range e.header { // else they keep the whole head in memory
		e.header[i] = http1.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)}
	}
	if e.status < http.StatusBadRequest && e.header.Get("Content-Type") == "" {
		ext := path.Ext(r.file.Path)
		known := map[string]string{".m3u8": playlistType, ".ts": "video/MP2T"}
		e.header.Set("Content-Type", cmp.Or(known[ext], mime.TypeByExtension(ext), "application/octet-stream"))
	}
	return e
}

func (r *resource) fillSegment(ctx context.Context, item *cacheItem) error {
	if file, ok := r.server.findSaved(r.hint, r.vhost, r.file.Path, r.hint.query); ok {
		return r.storeSaved(item, file)
	}
	pull, err := r.server.enterPull(ctx, r.source(), r.client)
	if err != nil {
		return err
	}
	defer r.server.pulls.leave(pull)
	response, origin, err := r.fetchSegment(ctx, pull, 0)
	if err != nil {
		return err
	}
	defer response.Close()
	if r.guess || response.Status < http.StatusBadRequest {
		r.server.notePulled(pull, response.Status)
	}
	e := r.newEntry(response)
	// MediaMTX calls all files of a session private, and that session is the edge's.
	isPrivate := slices.ContainsFunc(response.Header, forbidsSharing) && !r.hasSession()
	switch {
	case isLost(r.hint, origin, e.status):
		return errSegmentLost
	case e.status >= http.StatusBadRequest:
		return item.Begin(e, 0, errorTTL)
	case e.location != "":
		return r.storeRedirect(item, e, origin)
	case e.status != http.StatusOK, isPrivate, slices.Contains(e.vary, "*"):
		return errUncacheable
	}
	defer item.Rename(r.key) // a viewer's own fetch serves all from now on
	ttl, control := r.lifetime()
	e.header.Add("Cache-Control", control)
	e.header.Add("Accept-Ranges", "bytes")
	e.unsized = response.Length < 0
	err = item.Begin(e, response.Length, ttl)
	if err != nil {
		return err
	}
	return r.download(ctx, pull, item, response)
}

// lifetime returns how long the edge keeps a segment, and the Cache-Control for downstream caches.
func (r *resource) lifetime() (ttl time.Duration, control string) {
	switch {
	case r.mayChange():
		return changingTTL, maxAge(changingTTL)
	case r.hint.run == "":
		return guessedTTL, maxAge(guessedTTL)
	case strings.HasSuffix(r.hint.run, growingMark):
		return segmentTTL, maxAge(changingTTL) // see outgrows
	default:
		return segmentTTL, maxAge(segmentTTL) + ", immutable"
	}
}

// download copies a body. It resumes a broken transfer by a range request, unnoticed by viewers.
func (r *resource) download(ctx context.Context, pull *session, to io.Writer, response *http1.Response) error {
	const maxTries = 3
	size := response.Length
	tag := strings.Clone(response.Header.Get("Etag"))
	offset := int64(0)
	for try := 1; ; try++ {
		n, copyErr := io.Copy(to, response)
		response.Close()
		if !http1.IsOriginFailure(copyErr) || size < 0 || try == maxTries || ctx.Err() != nil {
			return copyErr
		}
		offset += n
		var err error
		response, _, err = r.fetchSegment(ctx, pull, offset)
		if err != nil {
			return errors.Join(copyErr, err)
		}
		rest := fmt.Sprintf("bytes %d-%d/%d", offset, size-1, size)
		isRest := response.Status == http.StatusPartialContent && response.Header.Get("Content-Range") == rest
		if !isRest || response.Header.Get("Etag") != tag { // RFC 9111 section 3.4
			response.Close()
			return copyErr
		}
	}
}

// maxAge returns the Cache-Control for downstream caches.
func maxAge(ttl time.Duration) string {
	if ttl < time.Second {
		return "no-cache"
	}
	return "max-age=" + strconv.Itoa(int(ttl/time.Second))
}

// forbidsSharing reports whether a field keeps a response from shared caches (RFC 9111 section 3).
func forbidsSharing(f http1.Field) bool {
	value := strings.ToLower(f.Value)
	forbids := strings.Contains(value, "private") || strings.Contains(value, "no-store")
	return f.Name == "Cache-Control" && forbids && !strings.Contains(value, edgeDirective)
}
