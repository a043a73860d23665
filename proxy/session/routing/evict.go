package routing

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// credentialsOf returns the digest of what a publisher shows the origin. It is the same for every
// protocol, and for any order of the parameters.
func credentialsOf(r proxy.Request) sessions.Credentials {
	if !r.Publish {
		return sessions.AnyCredentials
	}
	if r.Admitted { // WebRTC media whose offer went to another peer
		return "unknown"
	}
	parameters := slices.DeleteFunc(strings.Split(r.Query, "&"), func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		return pair == "" || key == "app" || key == "stream" // WHIP names the stream with these
	})
	slices.Sort(parameters)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", r.Stream, slices.Compact(parameters), r.Login))
	return sessions.Credentials(hex.EncodeToString(sum[:16]))
}

// replaceEarlier ends a silent or lost publisher for an encoder that returns. The origin has not seen the
// newcomer yet, and may refuse it. So the newcomer must have the earlier publisher's credentials,
// unless this peer has authenticated it.
func (r *Router) replaceEarlier(ctx context.Context, s *session) {
	newcomer := s.Credentials
	if s.Grant.IsAuthenticated() || s.Request.Admitted { // the origin has accepted an admitted one
		newcomer = sessions.AnyCredentials
	}
	r.evictSilent(ctx, s.Request.Stream, newcomer)
	r.endGrace(s.Request.Stream, func(g *grace) bool { return newcomer.Match(g.credentials) })
}

// evictSilent returns when the earlier publisher is gone, or has sent media: the origin then refuses
// the new one.
func (r *Router) evictSilent(ctx context.Context, stream lb.Stream, newcomer sessions.Credentials) {
	ctx, cancel := context.WithTimeout(ctx, sessions.MaxSilence+time.Second)
	defer cancel()
	var previous time.Duration
	for ctx.Err() == nil {
		silence := r.EvictSilent(stream, newcomer)
		if silence == 0 && r.config.EvictElsewhere != nil {
			silence = r.config.EvictElsewhere(ctx, stream, newcomer)
		}
		hasSent := previous > 0 && silence < previous+evictionPoll/2
		if hasSent || silence == 0 {
			return
		}
		previous = silence
		jobs.Sleep(ctx, evictionPoll)
	}
}
