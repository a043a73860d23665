package hls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
)

var (
	errUncacheable    = errors.New("response is not for a shared cache")
	errTooManyGuesses = fmt.Errorf("%w: too many requests for missing files", route.ErrNoSegment)
)

func (r *resource) fillSegment(ctx context.Context, item *store.Item) error {
	pull, err := r.server.gate.EnterPull(ctx, r.source, r.client)
	if err != nil {
		return err
	}
	defer r.server.gate.Leave(pull)

	if r.guess && pull.WrongGuesses.Tokens() < 1 {
		return errTooManyGuesses
	}

	from := r.request(pull)
	response, origin, of, err := from.Segment(ctx)
	if r.guess && (err != nil || response.Status >= http.StatusBadRequest) {
		pull.WrongGuesses.Allow()
	}
	if err != nil {
		return err
	}
	defer response.Close()

	if r.guess || response.Status < http.StatusBadRequest {
		r.server.gate.NoteStatus(pull, response.Status)
	}

	e := r.newEntry(new(r.server.newReply(r.input(), response, &origin, of, nil)), response)
	// MediaMTX calls all files of a session private, and that session is the edge's.
	isPrivate := slices.ContainsFunc(response.Header, admit.ForbidsSharing) && !from.HasSession()
	switch {
	case e.status >= http.StatusBadRequest || e.location != "":
		return item.Begin(e, 0, briefTTL)
	case e.status != http.StatusOK || isPrivate || slices.Contains(e.vary, "*"):
		return errUncacheable
	}
	defer item.Rename(r.key) // a viewer's own fetch serves all from now on

	ttl, control := r.lifetime()
	if e.show != (show.Show{}) && r.hint.Run == "" { // only its name is known, which the next show uses too
		ttl = briefTTL
	}

	e.header.Add("Cache-Control", control)
	e.header.Add("Accept-Ranges", "bytes")
	e.unsized = response.Length < 0

	return store.Download(ctx, item, e, ttl, response, from.Resume)
}

// lifetime returns how long the edge keeps a segment, and the Cache-Control for downstream caches.
func (r *resource) lifetime() (ttl time.Duration, control string) {
	switch {
	case r.mayChange():
		return briefTTL, maxAge(briefTTL)
	case r.hint.Run == "":
		return recheckTTL, maxAge(recheckTTL)
	case strings.HasSuffix(r.hint.Run, link.GrowingMark):
		return segmentTTL, maxAge(briefTTL) // see outgrows
	default:
		return segmentTTL, maxAge(segmentTTL) + ", immutable"
	}
}

// lookUpSegment prefers the file that the store has downloaded for a playlist. A map or key may have changed
// since, and a login may select other media, so those come from their origin while it has them.
func (r *request) lookUpSegment() lookup {
	res := r.resource
	kept := r.server.store.Find(res.hint, res.vhost, res.file.Path, res.hint.Query)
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

	item := kept.Open(r.Context(), r.Permit(), r.Stream)
	if item == nil {
		return r.getShared()
	}

	_, control := res.lifetime()
	e := &entry{status: http.StatusOK, show: show.Show{ID: res.hint.Show}, stream: res.stream, created: kept.Created}
	e.setHeader(slices.Clone(kept.Header), path.Ext(res.file.Path))
	e.header.Add("Cache-Control", control)
	e.header.Add("Accept-Ranges", "bytes")

	return lookup{entry: e, item: item, hit: !kept.Take()}
}

// mayChange reports whether the file is a map or a key, by its hint or else by its name.
func (r *resource) mayChange() bool {
	if r.hint.Run != "" {
		return strings.HasSuffix(r.hint.Run, link.ChangingMark)
	}
	return link.IsInit(r.file.Path) || path.Ext(r.file.Path) == ".key"
}

// outgrows reports whether a range of a growing file may have been written after its first size bytes.
func (r *request) outgrows(size int64) bool {
	if !strings.HasSuffix(r.Hint.Run, link.GrowingMark) {
		return false
	}
	_, last, _ := strings.Cut(r.Header.Get("Range"), "-")
	end, err := strconv.ParseInt(last, 10, 64)
	return err != nil || end >= size
}
