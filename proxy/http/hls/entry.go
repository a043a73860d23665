package hls

import (
	"cmp"
	"mime"
	"net/http"
	"path"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// entry is a cached reply. It is immutable once it is in the cache.
type entry struct {
	reply

	stream    lb.Stream
	knownShow show.Show    // by this peer, which may hear of it later than upstream
	header    http1.Header // for viewers; of a refusal, only the fields that tell them what to do
	created   time.Time    // at the origin
	unsized   bool         // a segment that came without a length
	vary      []string     // see [store.VaryOf]
	selection string       // the values of those fields in the request

	// Playlists only.
	asked      time.Time // when upstream was, or earlier
	media      m3u8.Summary
	delta      *link.Signed // may be nil
	gzip       []byte       // of a long one; may be nil
	preloadKey string       // cache key of the announced part, if any
}

// newEntry describes a reply, without upstream's caching headers. response is nil for a last playlist.
func (r *resource) newEntry(a *reply, response *http1.Response) *entry {
	e := &entry{reply: *a, stream: r.stream, created: time.Now()}
	e.knownShow = r.server.streams.LatestShow(r.showRef)
	response = cmp.Or(response, &http1.Response{})

	if age, err := strconv.ParseUint(response.Header.Get("Age"), 10, 31); err == nil { // RFC 9111 section 4.2.3
		e.created = e.created.Add(-min(time.Duration(age)*time.Second, oldestAge))
	}

	e.vary = store.VaryOf(response.Header)
	e.selection = selection(r.header, e.vary)
	e.setHeader(store.SharedHeader(response), path.Ext(r.file.Path))

	return e
}

// setHeader takes the fields that viewers need, and may change from.
func (e *entry) setHeader(from http1.Header, ext string) {
	if e.status != http.StatusOK { // RFC 9110 sections 10.2.3 and 15.5.2
		e.header = from.Without(func(name string) bool { return name != fetch.ChallengeField && name != "Retry-After" })
		return
	}

	e.header = from
	e.header.Del("Accept-Ranges", "Age", "Cache-Control", "Expires", "Pragma", "X-Cache")

	if e.header.Get("Content-Type") == "" {
		known := map[string]string{".m3u8": playlistType, ".ts": "video/MP2T"}
		e.header.Set("Content-Type", cmp.Or(known[ext], mime.TypeByExtension(ext), "application/octet-stream"))
	}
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
	size := len(e.location) + len(e.input.Query) + len(e.preloadKey) + len(e.selection) + len(e.gzip)
	for _, signed := range []*link.Signed{e.signed, e.delta} {
		if signed != nil {
			size += len(signed.Text)
		}
	}
	for _, section := range e.sections {
		size += len(section.Text)
	}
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

const (
	// briefTTL is for what may change at any time: an error, a redirect, a master playlist, a map or a key.
	briefTTL = time.Second
	// liveTTL bounds how long a live playlist is kept; see playlistLifetime.
	liveTTL = 2 * briefTTL

	// newViewerPause is the least time between two fetches of a playlist for new viewers of a show.
	newViewerPause = briefTTL / 10

	// recheckTTL is for what changes rarely and unannounced: whether upstream accepts a login, and which media
	// the name of a segment without a run means.
	recheckTTL = 10 * time.Second
	// entryTTL is for a playlist that opens a session at MediaMTX. Each counts as a reader for 30 s.
	entryTTL = recheckTTL / 2
	// loginGrace is how long a login stays valid while upstream cannot tell, as during a failover.
	loginGrace = 12 * recheckTTL

	endedTTL   = time.Minute    // for a playlist to which nothing will be added
	segmentTTL = time.Hour      // space runs out sooner
	oldestAge  = 24 * time.Hour // bounds the Age that upstream reports
)
