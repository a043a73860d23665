package cached

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/session/access"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// resource is a file as an edge fetches it for all viewers. It is immutable, because a fetch may
// outlive the request that started it.
type resource struct {
	server     *Server
	stream     lb.Stream
	showRef    route.ShowRef
	vhost      string   // for upstream; it may be one that this peer does not list
	host       string   // the viewer's Host header if it names vhost, else vhost
	file       *url.URL // only the path
	hint       hint.Hint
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
		server: r.server, stream: r.Stream, file: &url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath},
		hint: r.Hint, query: r.Hint.Query, guess: r.Hint.Short, vhost: r.upstreamVHost(),
		client: r.Client, hops: r.Field(hop.Header), viewerQuery: params.OfViewer(r.URL.RawQuery),
	}

	run := r.Hint.Run
	if !r.IsPlaylist {
		run = string(r.Hint.Show) + run
	}

	res.key = res.cacheKey(run, r.URL, r.Hint.Query)
	res.host = res.vhost
	if urltext.BareHost(r.Host) == res.vhost {
		res.host = r.Host
	}
	if !r.Hinted || r.hasOwnLink() {
		res.hint = hint.Hint{}
		res.query = res.unlistedQuery()
		res.guess = !r.IsPlaylist
	}

	if !params.HasHint(res.query) { // an upstream peer needs the run to find a saved segment
		res.query = params.Without(res.query, params.Run+"=")
	}

	if r.server.Streams.Shows != nil && r.server.Streams.Guarded() {
		res.showRef = r.ShowRef(res.source())
	}

	res.isPlaylist = r.IsPlaylist
	if r.IsPlaylist {
		res.hint.Fresh = false // a playlist comes from the stream's current origin
	}
	return res
}

// unlistedQuery returns the query for upstream in a request that no playlist has led to.
func (r *resource) unlistedQuery() string {
	return cmp.Or(r.server.UpstreamQuery, r.viewerQuery)
}

// fill implements [cache.Fetch].
func (r *resource) fill(ctx context.Context, item *cacheItem, previous any) error {
	if r.isPlaylist {
		return r.fillPlaylist(ctx, item, entryOf(previous), nil)
	}
	return r.fillSegment(ctx, item)
}

// source returns the stream to pull. A peer that has listed the file finds its rendition itself.
func (r *resource) source() lb.Stream {
	if r.hint.Stream.IsZero() || params.HasHint(r.query) {
		return r.stream
	}
	return r.server.Sessions.SourceOf(r.stream, r.file)
}

// cacheKey names a file. query is the one that the origin wrote in its playlist.
func (r *resource) cacheKey(run string, file *url.URL, query string) string {
	return strings.Join([]string{r.vhost, run, identify.RawPath(file), params.OfResource(query)}, params.Separator) + r.variant
}

// upstreamVHost returns the vhost that the origin would see in this request at a proxy.
func (r *request) upstreamVHost() string {
	vhosts := r.server.Streams.VHosts
	own := r.Stream.VHost
	isInPath := strings.HasPrefix(r.URL.Path, "/"+own+"/"+r.Stream.App+"/") && vhosts.Of(r.Host) != own
	if own != lb.DefaultVHost && !isInPath {
		return own
	}
	return cmp.Or(vhosts.Unlisted(r.Host, params.Join(r.Hint.Query, r.URL.RawQuery)), lb.DefaultVHost)
}

// newRewriter returns an edge's rewriter for a response from hosts.
func (r *resource) newRewriter(section continuity.Section, hosts []string, of *entry) *rewrite.Rewriter {
	s := r.server
	in := rewrite.Input{
		Section: section, Path: r.file.Path, Stream: r.stream, Key: s.Streams.HintKey(), IsGuarded: s.Gate.Guards(r.stream, r.file),
		Hosts: slices.Concat([]string{r.vhost, r.host}, hosts, s.Streams.HostsOf(section.Origin)), Show: of.show.ID,
	}
	return rewrite.ForEdge(in, of.run, r.query)
}

// originRequest allows for the time that upstream may hold a blocking reload or an announced part.
func (r *resource) originRequest(pull *session.Session, query string) *http1.OriginRequest {
	out := r.server.Client.Pull(lb.Stream{VHost: r.vhost}, r.file, access.PullQuery(pull, rewrite.WithoutVariables(query)), r.hops)
	for name, values := range r.header {
		out.Header.Del(name)
		for _, value := range values {
			out.Header.Add(name, value)
		}
	}

	if r.hint.Run != "" || strings.Contains(query, params.Segment+"=") {
		pull.AllowBlocking(out)
	}
	return out
}
