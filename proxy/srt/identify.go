package srt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/session/identify"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/hop"
)

// identity is what a stream ID says about a caller.
type identity struct {
	request proxy.Request
	pull    edge.Request // for an edge; without the client
}

func identifyCaller(vhosts identify.VHosts, text string) (c identity, err error) {
	id, err := wire.ParseStreamID(text)
	if err != nil {
		return c, err
	}
	hops, query := cutHopMark(id.Query)
	target, err := vhosts.Identify(identify.SRT{Host: id.Host, Path: id.Path, Query: query})
	if err != nil {
		return c, fmt.Errorf("%w: %w", wire.ErrStreamID, err)
	}
	if (!id.Publish && hidesPublish(text)) || strings.ContainsRune(text, 0) { // libsrt stops at a zero byte
		return c, fmt.Errorf("%w: %w", wire.ErrStreamID, proxy.ErrAmbiguous)
	}
	c.request = target.Request()
	c.request.Protocol = lb.SRT
	c.request.Kind = proxy.KindSRT
	c.request.Publish = id.Publish
	c.request.FromPeer = hops != ""
	if !hasPlainKeys(text) {
		c.request.Unclear = identify.ErrParameters
	}
	c.pull = edge.Request{
		Stream: target.Stream, Upstream: target.Upstream, Query: urltext.PullQuery(target.Query, target.Upstream.VHost), Hops: hops,
	}
	return c, nil
}

// hasPlainKeys reports whether every origin finds the same host, path and mode in a stream ID.
func hasPlainKeys(text string) bool {
	keys, isLong := strings.CutPrefix(text, wire.KeysMark)
	return !isLong || identify.HasPlainKeys(keys, ',', "h", "r", "m")
}

// hidesPublish reports whether SRS finds m=publish. A key without a value, or a value with an equals
// sign, shifts all that follows.
func hidesPublish(text string) bool {
	keys, isLong := strings.CutPrefix(text, wire.KeysMark)
	return isLong && strings.EqualFold(urltext.SRSPairs(strings.ReplaceAll(keys, "?", ","))["m"], "publish")
}

// playsOnly reports whether every origin reads text as playing the stream. A viewer could
// otherwise inject stream ID keys through its stream name or parameters.
func playsOnly(text string, stream lb.Stream) bool {
	id, err := wire.ParseStreamID(text)
	isStream := id.Path == identify.PathOf(stream) && cmp.Or(id.Host, lb.DefaultVHost) == stream.VHost
	return err == nil && !id.Publish && isStream && hasPlainKeys(text)
}

// hopKey carries the hop mark in a stream ID. Peers are joined by "+", since a comma ends a value.
const hopKey = "srsxhop"

// cutHopMark separates the hop mark from the viewer's own parameters.
func cutHopMark(query string) (mark, rest string) {
	parts := strings.Split(query, "&")
	at := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, hopKey+"=") })
	if at < 0 {
		return "", query
	}
	mark = strings.ReplaceAll(strings.TrimPrefix(parts[at], hopKey+"="), "+", ",")
	return mark, strings.Join(slices.Delete(parts, at, at+1), "&")
}

func hopParameter(mark, self string) string {
	return hopKey + "=" + strings.ReplaceAll(hop.Append(mark, self), ",", "+")
}
