package srt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/identify"
	"srsx/proxy/srt/wire"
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
	target, err := vhosts.Identify(identify.Parts{Host: id.Host, Path: id.Path, Query: query})
	if err != nil {
		return c, fmt.Errorf("%w: %w", wire.ErrStreamID, err)
	}
	srs := readAsSRS(text)
	if srs.Publish && !id.Publish || strings.ContainsRune(text, 0) { // libsrt stops at a zero byte
		return c, fmt.Errorf("%w: %w", wire.ErrStreamID, proxy.ErrAmbiguous)
	}
	if !strings.Contains(srs.Path, "/") {
		srs.Path = "live/" + srs.Path
	}
	target.AddAlias(vhosts.ForSRS(srs.Host), srs.Path)
	c.request = proxy.Request{
		Stream: target.Stream, Protocol: lb.SRT, Kind: "srt", Publish: id.Publish,
		Host: target.Host, Query: target.Query, Aliases: target.Aliases, MayPlay: id.Publish && !srs.Publish,
	}
	c.pull = edge.Request{
		Stream: target.Stream, Upstream: target.Upstream, Query: identify.PullQuery(target.Query, target.Upstream.VHost), Hops: hops,
	}
	return c, nil
}

// readAsSRS returns the stream and direction that SRS finds in a stream id; zero if SRS
// refuses it. A key without a value, or a value with an equals sign, shifts all that follows.
func readAsSRS(text string) wire.StreamID {
	if keys, ok := strings.CutPrefix(text, "#!::"); ok {
		pairs := identify.SRSPairs(strings.ReplaceAll(keys, "?", ","))
		text = "#!::h=" + pairs["h"] + ",r=" + pairs["r"] + ",m=" + cmp.Or(pairs["m"], "request")
	}
	id, _ := wire.ParseStreamID(text) // an error leaves zero
	return id
}

// playsOnly reports whether both we and SRS read text as playing the stream. A viewer could
// otherwise inject stream ID keys through its stream name or parameters.
func playsOnly(text string, stream lb.Stream) bool {
	plays := func(id wire.StreamID) bool {
		return !id.Publish && id.Path == stream.App+"/"+stream.Name && cmp.Or(id.Host, lb.DefaultVHost) == stream.VHost
	}
	id, err := wire.ParseStreamID(text)
	return err == nil && plays(id) && plays(readAsSRS(text))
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
	return hopKey + "=" + strings.ReplaceAll(proxy.AppendHop(mark, self), ",", "+")
}
