package hls

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"srsx/proxy"
	"srsx/proxy/http/hls/admit"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/transport/http1"
)

// fillPlaylist fetches the latest playlist, or the first one that has the position of reload. previous may be nil.
func (r *resource) fillPlaylist(ctx context.Context, item *store.Item, previous *entry, reload *m3u8.Position) error {
	asked := time.Now()
	previous = cmp.Or(previous, &entry{})

	poll := r.newPoll(reload)
	defer poll.Close()

	if previous.status == http.StatusOK { // keep the context that works
		poll.Query = previous.input.Query
	}

	err := r.runPoll(ctx, &poll)
	if admit.MayHaveDied(err) && ctx.Err() == nil { // the stream may be elsewhere now
		err = r.runPoll(ctx, &poll)
	}
	if err == nil && poll.Response.Status == admit.ErrOtherFormat.Status && previous.status == http.StatusOK { // perhaps only that context is gone
		return r.fillPlaylist(ctx, item, nil, reload)
	}
	if errors.Is(err, proxy.ErrRefused) { // by a closed connection. It is cached as any other refusal is.
		return item.Begin(r.newEntry(&reply{status: http.StatusForbidden}, nil), 0, briefTTL)
	}
	if err != nil {
		err = poll.StandIn(ctx, err)
	}
	if err != nil {
		return err
	}

	response := poll.Response
	if poll.IsStandIn() {
		response = nil
	}

	e := r.newEntry(new(r.server.newPollReply(r.input(), &poll)), response)
	e.asked = asked
	e.input.Query = poll.Query
	e.input.Run = permanentRun

	if poll.Sections == nil {
		return item.Begin(e, 0, briefTTL)
	}

	defer item.Rename(r.key) // the result of a blocking reload is the latest version for all

	r.completePlaylist(&poll, previous, e)

	return item.Keep(e, r.playlistLifetime(e))
}

func (r *resource) newPoll(reload *m3u8.Position) fetch.Poll {
	master := r.server.masterOf(r.stream)
	tracked := fetch.TrackedRequest(r.source, master, r.file, r.server.streams.VHosts.Unlisted(r.vhost, ""), link.QueryOfResource(r.hint.Query)+r.variant)
	tracked.Host = r.vhost

	return fetch.Poll{Request: r.request(nil), Source: admit.Source{Tracked: tracked}, Reload: reload}
}

// runPoll runs a poll through the stream's pull, and ends that if there is no stream to hold.
func (r *resource) runPoll(ctx context.Context, p *fetch.Poll) error {
	gate := r.server.gate
	p.LookUpShow()

	pull, err := gate.EnterPull(ctx, r.source, r.client)
	if err != nil {
		return err
	}
	defer gate.Leave(pull)

	p.Via = pull
	err = p.Run(ctx)
	if err != nil {
		servesOthers := errors.Is(err, proxy.ErrRefused) && pull.Served.Load()
		if ctx.Err() == nil && !servesOthers && !gate.Outlasts(pull, err) { // ctx ends when all viewers have left
			gate.End(pull, err)
		}

		return err
	}

	status := p.Response.Status
	if status == http.StatusOK {
		pull.Served.Store(true)
		pull.Interrupted.Store(false)
		pull.HasGuests.Store(r.isOwn())

		return nil
	}

	label := r.server.playlists.Status(p.Tracked, fingerprint.Full{}).Label
	label.Show = p.Show
	r.server.playlists.SetLabel(p.Tracked, label)

	servesOthers := (fetch.IsDenial(status) && pull.Served.Load()) || pull.HasGuests.Load()
	leadsOn := fetch.IsRedirect(status) || p.Response.Header.Get(link.OtherAddressField) != ""
	if p.Sections == nil && !servesOthers && !leadsOn {
		gate.End(pull, http1.StatusError(status))
	}

	return nil
}

// completePlaylist gives an entry its links, its delta update and its compressed copy. If the links depend on the
// viewer, it keeps the sections instead.
func (r *resource) completePlaylist(p *fetch.Poll, previous, e *entry) {
	media := parseSections(e.sections)
	e.media = media.Summary
	e.input.Run = r.nameRun(p, previous, e)
	e.header.Del("Content-Md5", "Digest", "Etag", "Last-Modified")
	e.header.Add("Cache-Control", maxAge(playlistTTL(e.media)))

	if part, err := r.file.Parse(media.NextPart); media.NextPart != "" && err == nil && media.Target > 0 {
		e.preloadKey = r.cacheKey(string(e.show.ID)+e.input.Run, part, link.WithRun(part.RawQuery, e.sections[len(e.sections)-1].Run))
	}

	isLocated := false
	if p.Response != nil {
		r.server.gate.SetTarget(p.Via, media.Target)
		isLocated = p.IsLocated && !r.server.streams.IsPublished(r.source)
	}

	shared := slices.Clone(e.sections)
	for i, section := range shared {
		e.sections[i].Text = bytes.Clone(section.Text) // the poll's buffer is used again
		if !isLocated && bytes.Contains(section.Text, []byte(link.HintParam+"=")) {
			clear(shared[i].Origin[:]) // any upstream peer can follow these links, so ours need not change with that peer
		}
	}

	if m3u8.IsPlaylist(shared[0].Text) {
		e.signed = link.Sign(e.input, shared, 4*link.MaxPlaylist)
	}
	if e.signed == nil {
		return
	}

	e.sections = nil
	e.gzip = compressLong([]byte(e.signed.Text))
	if media.SkipUntil > 0 {
		e.delta = &link.Signed{Summary: e.signed.Summary, Text: string(m3u8.Delta(e.signed.Text))}
	}
}

// playlistLifetime is how long the edge keeps a playlist itself. With long segments, half a target duration would
// add seconds to the pause at a change of origins. The next show may replace even a playlist that has ended.
func (r *resource) playlistLifetime(e *entry) time.Duration {
	switch {
	case link.IsEntry(r.file.Path) && r.hasSession():
		return entryTTL
	case e.media.Ended && e.show.ID == "":
		return playlistTTL(e.media)
	default:
		return min(playlistTTL(e.media), liveTTL)
	}
}

// compressLong returns a long playlist in gzip, where equal hints take no room, or nil.
func compressLong(text []byte) []byte {
	if !link.IsLong(text) {
		return nil
	}
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed) // the level is valid, and a buffer never fails
	_, _ = w.Write(text)
	_ = w.Close()
	return out.Bytes()
}

// permanentRun is the run of the names in a master playlist.
const permanentRun = "0"

// nameRun names the run of a playlist. A restarted stream reuses its names for other media. So a
// new run starts when the sequence goes back, or could have done so unseen.
func (r *resource) nameRun(p *fetch.Poll, previous, e *entry) string {
	now := e.media
	if now.Target == 0 {
		return permanentRun
	}

	last := continuity.Label{Run: previous.input.Run, Media: previous.media, At: previous.created}
	if last.Media.Target == 0 {
		last = r.server.playlists.Status(p.Tracked, fingerprint.Full{}).Label
	}

	regrowth := time.Duration(min(now.Next.Segment, math.MaxInt16)) * now.Longest // of a stream that starts again at 0
	isRecent := e.asked.Sub(last.At) < max(3*last.Media.Target, min(regrowth, r.server.config.HoldTime))
	isFallback := p.Response == nil // the last version again, while upstream does not answer
	isSame := (now.Ended && last.Media == now) || (isFallback && last.Media.Next == now.Next)
	wentBack := now.First < last.Media.First || last.Media.Next.After(now.Next)

	run := last.Run
	if !isSame && (wentBack || !isRecent) {
		run = strconv.FormatInt(time.Now().UnixMilli(), 36)
	}

	r.server.playlists.SetLabel(p.Tracked, continuity.Label{Run: run, Media: now, At: time.Now(), Show: e.show})

	return run
}

func (e *entry) isRecent() bool {
	age := time.Since(e.created)

	return age < 3*e.media.Target && (e.show.ID == "" || age < liveTTL) // the show may have changed
}
