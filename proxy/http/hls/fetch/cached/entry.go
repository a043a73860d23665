package cached

import (
	"cmp"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/show"
	"srsx/proxy/transport/http1"
)

type cacheItem = store.Item

// entry describes a cached response. It is immutable once it is in the cache.
type entry struct {
	stream      lb.Stream
	show        show.Show
	knownShow   show.Show    // by this peer, which may hear of it later than upstream
	status      int          // only 200 has a body
	header      http1.Header // for viewers; of a refusal, only the fields that tell them what to do
	created     time.Time    // at the origin
	unsized     bool         // a segment that came without a length
	viewerQuery string       // of the viewer that caused the fetch
	location    string       // of a redirect
	templates   []template   // if set, the body or location is rewritten for each viewer
	vary        []string     // see [fetch.VaryOf]
	selection   string       // the values of those fields in the request

	// Playlists only.
	atOther    bool   // viewers go to the other address; see [filename.OtherAddress]
	otherForm  string // the value of filename.OtherAddressField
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
	with *rewrite.Rewriter // copy it before use
	size int64             // bytes
}

// newEntry describes a response, without upstream's caching headers.
func (r *resource) newEntry(response *http1.Response) *entry {
	e := &entry{stream: r.stream, status: response.Status, created: time.Now(), viewerQuery: r.viewerQuery}
	e.knownShow = r.server.Streams.LatestShow(r.showRef)
	e.show = r.server.Streams.TakeShow(response, r.showRef)

	if age, err := strconv.ParseUint(response.Header.Get("Age"), 10, 31); err == nil { // RFC 9111 section 4.2.3
		e.created = e.created.Add(-min(time.Duration(age)*time.Second, oldestAge))
	}
	if fetch.IsRedirect(e.status) {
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
			return f.Name != fetch.ChallengeField && f.Name != "Retry-After"
		})
	}

	e.vary = fetch.VaryOf(response.Header)
	e.selection = selection(r.header, e.vary)
	for i, f := range e.header { // else they keep the whole head in memory
		e.header[i] = http1.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)}
	}
	if e.status < http.StatusBadRequest && e.header.Get("Content-Type") == "" {
		ext := path.Ext(r.file.Path)
		known := map[string]string{".m3u8": playlist.ContentType, ".ts": "video/MP2T"}
		e.header.Set("Content-Type", cmp.Or(known[ext], mime.TypeByExtension(ext), "application/octet-stream"))
	}
	return e
}

// maxAge returns the Cache-Control for downstream caches.
func maxAge(ttl time.Duration) string {
	if ttl < time.Second {
		return "no-cache"
	}
	return "max-age=" + strconv.Itoa(int(ttl/time.Second))
}

// Size returns the bytes of the entry's texts, which an origin or a viewer can make long. The cache
// counts them.
func (e *entry) Size() int {
	const perField = 32 // bytes
	size := len(e.viewerQuery) + len(e.location) + len(e.query) + len(e.preloadKey) + len(e.selection)
	for _, name := range e.vary {
		size += perField + len(name)
	}
	for _, field := range e.header {
		size += perField + len(field.Name) + len(field.Value)
	}
	return size
}

// entryOf returns the metadata of an item that the edge has fetched, or nil.
func entryOf(meta any) *entry {
	e, _ := meta.(*entry)
	return e
}
