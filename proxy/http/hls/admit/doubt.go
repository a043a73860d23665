package admit

import (
	"time"

	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
)

// CheckInDoubt must follow [Viewer.CheckShow]. In doubt, a link to a playlist and a session count for nothing: the
// viewer must pass as a new one. The link of a segment is a credential of its own.
func (r *Viewer) CheckInDoubt(ref route.ShowRef, of show.Show) error {
	doubts := r.gate.Doubts
	hasJustPassed := r.IsNew() && !r.asked.Grant().HasExpired()
	if doubts == nil || ref.Stream().IsZero() || r.isListedSegment() || hasJustPassed {
		return nil
	}

	since := doubts.DoubtSince(r.Context(), ref.Stream())
	if since.IsZero() {
		return nil
	}

	err := r.passAsNew(since)
	if err == nil {
		return nil
	}

	// Its encoder may be about to return.
	if doubts.Await(r.Context(), ref.Stream()) && r.gate.Streams.LatestShow(ref).ID == of.ID {
		return nil
	}

	return notAdmittedError{err}
}

// passAsNew asks the rules each time, and the hooks once in [show.RecheckInterval].
func (r *Viewer) passAsNew(doubtSince time.Time) error {
	if rules := r.gate.Rules; rules != nil {
		linked := r.linkRequest() // it has the rendition
		linked.Show = string(show.Unheard())

		grant, err := rules.GrantLink(linked)
		if err != nil || grant.By == proxy.ByEdge { // an edge checks its own viewers
			return err
		}

		err = show.Unheard().CheckExpiry(grant)
		if err != nil {
			return err
		}
	}

	passed := Grant{Query: link.QueryOfViewer(r.URL.RawQuery) + r.Field("Authorization"), Kind: InDoubt}
	if at := r.gate.GrantedAt(r.sessionKey(), passed); at.After(doubtSince) && time.Since(at) < show.RecheckInterval {
		return nil
	}

	play := r.PlayRequest(r.Stream)
	play.Returns = false // that would stand for the hooks' earlier consent

	permit, err := r.gate.Authorize(r.Context(), r.withClient(play))
	if err != nil {
		return err
	}

	until := permit.Grant().Until
	if r.Session != nil && (until.IsZero() || time.Until(until) > show.RecheckInterval) {
		r.Session.Grants.Add(passed)
	}

	return show.Unheard().CheckExpiry(permit.Grant())
}
