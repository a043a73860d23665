package cached

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/rewrite"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/transport/http1"
)

var (
	errUncacheable    = errors.New("response is not for a shared cache")
	errTooManyGuesses = fmt.Errorf("%w: too many requests for missing files", route.ErrNoSegment)
)

// fetchSegment requests the file from an offset on.
func (r *resource) fetchSegment(ctx context.Context, pull *session.Session, offset int64) (*http1.Response, lb.Origin, error) {
	if r.guess && pull.WrongGuesses.Tokens() < 1 {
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
		pull.WrongGuesses.Allow()
	}
	return response, origin, err
}

func (r *resource) fillSegment(ctx context.Context, item *cacheItem) error {
	pull, err := r.server.Sessions.EnterPull(ctx, r.source(), r.client)
	if err != nil {
		return err
	}
	defer r.server.Sessions.Pulls.Leave(pull)

	response, origin, err := r.fetchSegment(ctx, pull, 0)
	if err != nil {
		return err
	}
	defer response.Close()

	if r.guess || response.Status < http.StatusBadRequest {
		r.server.Sessions.NotePulled(pull, response.Status)
	}

	e := r.newEntry(response)
	// MediaMTX calls all files of a session private, and that session is the edge's.
	isPrivate := slices.ContainsFunc(response.Header, admit.ForbidsSharing) && !r.hasSession()
	switch {
	case fetch.IsLost(r.hint, origin, e.status):
		return session.ErrSegmentLost
	case e.status >= http.StatusBadRequest:
		return item.Begin(e, 0, briefTTL)
	case e.location != "":
		return r.storeRedirect(item, e, origin)
	case e.status != http.StatusOK, isPrivate, slices.Contains(e.vary, "*"):
		return errUncacheable
	}
	defer item.Rename(r.key) // a viewer's own fetch serves all from now on

	ttl, control := r.lifetime()
	if e.show.ID != "" && r.hint.Run == "" { // only its name is known, which the next show uses too
		ttl = briefTTL
	}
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
		return briefTTL, maxAge(briefTTL)
	case r.hint.Run == "":
		return recheckTTL, maxAge(recheckTTL)
	case strings.HasSuffix(r.hint.Run, rewrite.GrowingMark):
		return segmentTTL, maxAge(briefTTL) // see outgrows
	default:
		return segmentTTL, maxAge(segmentTTL) + ", immutable"
	}
}

// download copies a body. It resumes a broken transfer by a range request, unnoticed by viewers.
func (r *resource) download(ctx context.Context, pull *session.Session, to io.Writer, response *http1.Response) error {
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

// lookUpSegment prefers the file that the store has downloaded for a playlist. A map or key may have changed
// since, and a login may select other media, so those come from their origin while it has them.
func (r *request) lookUpSegment() lookup {
	res := r.resource
	kept := r.server.Store.Find(res.hint, res.vhost, res.file.Path, res.hint.Query)
	if kept == nil {
		return r.getShared()
	}

	if (res.mayChange() || res.login != "") && !kept.IsOrphan() {
		found := r.getShared()
		hasFailed := found.err != nil || store.MayBeGone(found.status)
		if !hasFailed || !kept.IsGone(r.Context()) {
			return found
		}

		found.item.Release()
	}

	item := kept.Open(r.Context())
	if item == nil {
		return r.getShared()
	}

	_, control := res.lifetime()
	e := &entry{stream: res.stream, status: http.StatusOK, created: kept.Created, header: slices.Clone(kept.Header)}
	e.show.ID = res.hint.Show
	e.header.Del("Age", "Expires", "Pragma", "X-Cache")
	e.header.Set("Cache-Control", control)
	e.header.Set("Accept-Ranges", "bytes")

	return lookup{entry: e, item: item, hit: !kept.Take()}
}

// mayChange reports whether the file is a map or a key, by its hint or else by its name.
func (r *resource) mayChange() bool {
	if r.hint.Run != "" {
		return strings.HasSuffix(r.hint.Run, rewrite.ChangingMark)
	}
	return filename.IsInit(r.file.Path) || path.Ext(r.file.Path) == ".key"
}

// outgrows reports whether a range of a growing file may have been written after its first size bytes.
func (r *request) outgrows(size int64) bool {
	if !strings.HasSuffix(r.Hint.Run, rewrite.GrowingMark) {
		return false
	}
	_, last, _ := strings.Cut(r.Header.Get("Range"), "-")
	end, err := strconv.ParseInt(last, 10, 64)
	return err != nil || end >= size
}
