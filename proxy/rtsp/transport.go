package rtsp

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/rtspwire"
)

// route is how the packets of one channel travel to or from the client. The zero value drops them.
type route struct {
	udp     *datagram.Socket
	isTCP   bool
	channel int // the client's, by TCP
}

func interleaved(channel int) route { return route{isTCP: true, channel: channel} }

func (r route) isUDP() bool { return r.udp != nil }

func (r route) isSetUp() bool { return r.isTCP || r.isUDP() }

func closeRoutes(routes []route) {
	for _, r := range routes {
		if r.isUDP() {
			_ = r.udp.Close()
		}
	}

	clear(routes)
}

// trackPart is what a player has added to the URL of a stream: the last slash of [baseOf], and perhaps [controlOf].
var trackPart = regexp.MustCompile(`/(?:trackID=\d+)?(\?|$)`)

// baseOf returns what precedes the controls of a stream's tracks.
func baseOf(url string) string {
	path, _, _ := strings.Cut(url, "?")
	return strings.TrimSuffix(path, "/") + "/"
}

// setUpFirst serves a player that has the SDP from an earlier session, as when ExoPlayer changes from UDP to TCP.
// Its first SETUP also counts as DESCRIBE, and so passes the gate.
func (c *client) setUpFirst(ctx context.Context, m *rtspwire.Message) (answer, error) {
	describe := *m
	describe.Method = "DESCRIBE"
	describe.Target = trackPart.ReplaceAllString(m.Target, "$1")

	if describe.Target == m.Target {
		c.refusal = errOrder
		return answer{}, errOrder
	}

	if describe.Target+"/" == baseOf(c.described) { // the base lacks the query, which may have the key
		describe.Target = c.described
	}

	_, err := c.attempt(ctx, &describe)
	if err != nil {
		return answer{}, err
	}

	return c.handle(ctx, m)
}

// setUp takes the first transport that it can (RFC 2326, section 12.39). The URL only selects a track.
// A running session may change to TCP, as ffmpeg does when no UDP arrives.
func (c *client) setUp(m *rtspwire.Message) (a answer, err error) {
	const maxOffers = 8

	if c.routes == nil {
		return a, errOrder
	}

	index := c.trackOf(m.Target)
	if index < 0 {
		return a, errNoTrack
	}

	for _, offer := range strings.SplitN(m.Header.Get("Transport"), ",", maxOffers) {
		var chosen string

		chosen, err = c.useTransport(c.routes[2*index:][:2], offer)
		if err != nil {
			continue
		}

		c.shortage = nil

		if c.request.Publish {
			chosen += ";mode=record"
		}

		return c.inSession("Transport: " + chosen), nil
	}

	return a, err
}

// trackOf returns the index of the track with a URL, or -1. For a player, the URL of the stream means the first track.
func (c *client) trackOf(url string) int {
	namesTrack := strings.Contains(url, "/trackID=")
	if !c.request.Publish && !namesTrack && baseOf(url) == c.base {
		return 0
	}

	return c.media.trackAt(url)
}

// useTransport sets the routes of a track's RTP and RTCP, and returns the transport for the answer.
func (c *client) useTransport(pair []route, offer string) (string, error) {
	values := rtspwire.Parameters(offer)
	if _, isMulticast := values["multicast"]; isMulticast {
		return "", errMulticast
	}

	profile, _, _ := strings.Cut(offer, ";")

	switch strings.ToUpper(strings.TrimSpace(profile)) {
	case "RTP/AVP/TCP":
		return c.useTCP(pair, rtspwire.Number(values["interleaved"])), nil
	case "RTP/AVP", "RTP/AVP/UDP":
		return c.useUDP(pair, values["client_port"])
	default:
		return "", errTransport
	}
}

// useTCP takes the client's channels if they are free, and otherwise the first that are.
func (c *client) useTCP(pair []route, channel int) string {
	closeRoutes(pair)

	for next := 0; channel >= math.MaxUint8 || c.channelOf(channel) >= 0 || c.channelOf(channel+1) >= 0; next += 2 {
		channel = next
	}

	pair[0] = interleaved(channel)
	pair[1] = interleaved(channel + 1)

	return fmt.Sprintf("RTP/AVP/TCP;unicast;interleaved=%d-%d", channel, channel+1)
}

// channelOf translates a channel of the client, or returns -1.
func (c *client) channelOf(theirs int) int { return slices.Index(c.routes, interleaved(theirs)) }
