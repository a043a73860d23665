package hook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/srs"
)

// writeAsSRS changes the fields that SRS writes in another way for each protocol.
func (c *call) writeAsSRS(r *proxy.Request, format Format) {
	c.StreamID = srs.ID(r.Stream.String())

	switch {
	case r.Protocol == lb.RTC:
		c.writeWebRTC(r)
	case r.Protocol == lb.SRT:
		c.Param = srtParam(r)
		c.TcURL = "srt://" + cmp.Or(r.Host, c.VHost) + "/" + c.App
	case r.Kind.IsPolled() && format != OldSRS:
		c.TcURL = "http://" + r.Host + "/" + c.App
	case r.Kind.IsPolled():
		query := urltext.SRSQuery(r.Query)
		c.TcURL = "http://" + cmp.Or(query["vhost"], query["domain"], urltext.BareHost(r.Host)) + "/" + c.App
		c.Stream += ".m3u8"
	case r.Protocol == lb.HTTP:
		c.TcURL = "rtmp://" + c.VHost + "/" + c.App
	}
}

// writeAsSRS8 is writeAsSRS with what SRS 8 has made alike for all protocols.
func (c *call) writeAsSRS8(r *proxy.Request) {
	c.writeAsSRS(r, SRS)

	if c.Param != "" && c.Param[0] != '?' {
		c.Param = "?" + c.Param
	}
	if r.Protocol == lb.HTTP || r.Protocol == lb.RTC {
		c.TcURL = srs.TcURL(*r)
	}
}

func (c *call) writeWebRTC(r *proxy.Request) {
	c.TcURL = r.TcURL
	c.PageURL = ""

	isJSONAPI := r.TcURL != ""
	if !isJSONAPI {
		c.Param = r.Query
	} else if r.Publish {
		c.Param = strings.TrimPrefix(c.Param+"&upstream=rtc", "&")
	}
}

// isYesToSRS is stricter than parseResponse. SRS wants exactly the text 0, or the key "code" in lower case.
func isYesToSRS(answer []byte) bool {
	var object map[string]json.RawMessage
	_ = json.Unmarshal(bytes.TrimPrefix(answer, []byte("\uFEFF")), &object) // anything else has no code

	return string(answer) == "0" || string(object["code"]) == "0"
}

// srtParam returns the keys of a stream ID in their alphabetical order. The key h is then renamed to vhost.
func srtParam(r *proxy.Request) string {
	pairs := strings.FieldsFunc(r.Query, func(c rune) bool { return c == '&' })
	if r.Host != "" {
		pairs = append(pairs, "h="+r.Host)
	}

	slices.SortStableFunc(pairs, func(a, b string) int {
		a, _, _ = strings.Cut(a, "=")
		b, _, _ = strings.Cut(b, "=")

		return cmp.Compare(a, b)
	})

	if at := slices.Index(pairs, "h="+r.Host); at >= 0 {
		pairs[at] = "vhost=" + r.Host
	}

	return strings.Join(pairs, "&")
}
