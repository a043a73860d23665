package hls

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// resource is a file as an edge fetches it for all viewers. It is immutable, because a fetch may
// outlive the request that started it.
type resource struct {
	server  *Server
	stream  lb.Stream
	source  lb.Stream // to pull
	showRef route.ShowRef
	vhost   string   // for upstream; it may be one that this peer does not list
	host    string   // the viewer's Host header if it names vhost, else vhost
	file    *url.URL // only its path counts
	hint    link.Hint
	guess   bool   // a segment without a hint of its own
	query   string // for upstream
	key     string // in the cache

	header  http.Header // for upstream; read only
	variant string      // the end of key, which stands for header and for a master's variables
	login   string      // the Authorization in header; see login.go

	viewer fetch.Key // zero while the fetch is for all viewers; see own.go

	// Of the viewer. Its limits apply if the stream is new here.
	client      netip.AddrPort
	hops        string
	viewerQuery string
}

func newResource(r *request) *resource {
	res := &resource{
		server: r.server, stream: r.Stream, source: r.source, showRef: r.showRef, file: r.URL,
		hint: r.Hint, query: r.Hint.Query, guess: r.Hint.Short, vhost: r.upstreamVHost(),
		client: r.Client, hops: r.Field(hop.Header), viewerQuery: link.QueryOfViewer(r.URL.RawQuery),
		variant: link.VariablesIn(r.Hint.Query),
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
		res.hint = link.Hint{}
		res.query = res.unlistedQuery()
		res.guess = !r.IsPlaylist
	}

	if !link.HasHint(res.query) { // an upstream peer needs the run to find a saved segment
		res.query = link.WithoutParams(res.query, link.RunParam+"=")
	}

	return res
}

// unlistedQuery returns the query for upstream in a request that no playlist has led to.
func (r *resource) unlistedQuery() string {
	return cmp.Or(r.server.config.UpstreamQuery, r.ownQuery())
}

// isPrivate reports whether upstream gives the file only to some viewers.
func (r *resource) isPrivate() bool { return r.login != "" || r.isOwn() }

// fill implements [store.Fetch].
func (r *resource) fill(ctx context.Context, item *store.Item, previous any) error {
	if link.KindOf(r.file.Path) == link.Playlist {
		return r.fillPlaylist(ctx, item, entryOf(previous), nil)
	}
	return r.fillSegment(ctx, item)
}

// cacheKey names a file. query is the one that the origin wrote in its playlist.
func (r *resource) cacheKey(run string, file *url.URL, query string) string {
	return strings.Join([]string{r.vhost, run, identify.RawPath(file), link.QueryOfResource(query)}, link.Separator) + r.variant
}

// upstreamVHost returns the vhost that the origin would see in this request at a proxy.
func (r *request) upstreamVHost() string {
	vhosts := r.server.streams.VHosts
	own := r.Stream.VHost
	isInPath := strings.HasPrefix(r.URL.Path, "/"+own+"/"+r.Stream.App+"/") && vhosts.Of(r.Host) != own
	if own != lb.DefaultVHost && !isInPath {
		return own
	}
	return cmp.Or(vhosts.Unlisted(r.Host, link.JoinQuery(r.Hint.Query, r.URL.RawQuery)), lb.DefaultVHost)
}

// input returns what the links depend on, but for the hosts of the origin and the run of a playlist.
func (r *resource) input() link.Input {
	return link.Input{
		Path: r.file.Path, Hosts: []string{r.vhost, r.host}, Stream: r.stream, Key: r.server.streams.HintKey(),
		IsGuarded: r.server.streams.Guarded() && r.server.gate.Guards(r.stream, r.file), HidesQuery: true, Run: r.hint.Run, Query: r.query,
		Token: r.ownQuery(),
	}
}

// request returns the request that an edge sends for all viewers. pull may be nil until it is sent.
func (r *resource) request(pull *admit.Session) fetch.Request {
	return fetch.Request{
		Fetcher: r.server.fetcher, Asker: r, Via: pull, File: r.file, Query: r.query, Hint: r.hint, Client: r.client.Addr(), ShowRef: r.showRef,
		SessionKey: fetch.Digest(r.stream.String(), r.vhost, path.Dir(r.file.Path), r.login, string(r.viewer[:]), r.header.Get("Cookie")),
		EntryQuery: r.unlistedQuery(),
	}
}

// hasSession reports whether the edge has a session at MediaMTX for the file.
func (r *resource) hasSession() bool { return new(r.request(nil)).HasSession() }

// NewRequest implements [fetch.Asker].
func (r *resource) NewRequest(pull *admit.Session, file *url.URL, query string) *http1.OriginRequest {
	out := r.server.fetcher.Client.Pull(lb.Stream{VHost: r.vhost}, file, access.PullQuery(pull, link.WithoutVariables(query)), r.hops)
	for name, values := range r.header {
		out.Header.Del(name)
		for _, value := range values {
			out.Header.Add(name, value)
		}
	}

	out.Header.Set(route.ShowField, "?")

	return out
}
