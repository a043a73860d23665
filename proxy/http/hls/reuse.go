package hls

import (
	"net/url"
	"strings"
	"time"
)

// Reuse implements [http1.Handler]. Parsing, verifying the hint and checking access cost as much as
// sending 200 KB, and a player's requests hardly differ. So a request that has passed those steps
// takes the next target if they would give the same result. It is then served like any other.
func (r *request) Reuse(target []byte) bool {
	switch {
	case r.authorized == nil, r.authorized.hasEnded(), r.key != r.server.config.HintKey():
		return false
	case r.isPlaylist:
		return string(target) == r.RequestURI && r.reload == nil // a blocking reload never repeats
	case !r.hinted, r.needsGrant, r.URL.Host != "": // an absolute target overrides the Host header
		return false
	case string(target) == r.RequestURI:
		return true
	case r.resource != nil:
		return r.takeSharedTarget(target)
	default:
		return r.takeNextInSeries(target)
	}
}

// takeNextInSeries accepts a target that differs only in the digits of the segment's number.
func (r *request) takeNextInSeries(target []byte) bool {
	size := len(r.URL.Path)
	if len(target) != len(r.RequestURI) || !r.series.contains(string(target[:size])) || string(target[size:]) != r.RequestURI[size:] {
		return false
	}
	uri := string(target)
	if r.server.config.IsStatic(uri[:size]) {
		return false
	}
	r.RequestURI = uri
	r.URL.Path = uri[:size]
	r.out.SetPath(r.URL.Path)
	return true
}

// coveredSeries returns the files that share this request's hint and access check; zero: none.
func (r *request) coveredSeries() series {
	s := seriesOf(r.URL.Path)
	isLiteral := r.URL.RawPath == "" && r.RequestURI == r.URL.Path+"?"+r.URL.RawQuery
	// The number must not be part of the stream's name: cam2.ts is no segment of cam1.
	followsName := strings.HasPrefix(s.stem, "/"+r.stream.App+"/"+r.stream.Name)
	if isLiteral && r.hint.run == "" && (followsName || r.isListed()) {
		return s
	}
	return series{}
}

// Bounds of an edge's shared targets.
const (
	maxTargets   = 1 << 12
	maxTargetKey = 1 << 10 // bytes
	targetTTL    = time.Minute
)

type targetKey struct{ host, target string }

// sharedTarget is a verified segment URL of an edge. There each segment has its own hint, but all
// viewers get the same one.
type sharedTarget struct {
	url      *url.URL
	key      HintKey
	resource *resource
	expires  time.Time
}

// prepareReuse runs when the request has passed checkAccess.
func (r *request) prepareReuse() {
	switch {
	case r.isPlaylist, r.needsGrant:
	case r.resource == nil:
		r.series = r.coveredSeries()
	case r.hint.run != "" && len(r.Host)+len(r.RequestURI)+len(r.resource.hops) <= maxTargetKey:
		r.server.targets.Add(targetKey{r.Host, r.RequestURI}, &sharedTarget{r.URL, r.key, r.resource, time.Now().Add(targetTTL)})
	}
}

// takeSharedTarget accepts a segment of the same stream that another request has verified.
func (r *request) takeSharedTarget(target []byte) bool {
	uri := string(target)
	known, ok := r.server.targets.Peek(targetKey{r.Host, uri})
	if !ok || known.key != r.key || known.resource.stream != r.stream || time.Until(known.expires) < 0 {
		return false
	}
	own := *known.resource
	own.client = r.Client
	own.hops = r.resource.hops
	own.fill = own.fillSegment
	r.RequestURI = uri
	r.URL = known.url
	r.hint = own.hint
	r.resource = &own
	return true
}
