package srs

import (
	"context"
	"regexp"
	"strings"

	"srsx/proxy/origin/kind"
)

const listPath = "/api/v1/streams/?start=0&count=1000000" // without a count, SRS lists ten

// listEntry is a stream in SRS's answer.
type listEntry struct {
	App, Name kind.Text
	URL       string // [vhost]/app/name
	Publish   struct {
		Active bool
		CID    kind.ID
	}
}

// Streams implements [kind.Kind].
func (Kind) Streams(ctx context.Context, c kind.Client, add func(kind.Stream)) (kind.Identity, error) {
	if len(c.Origin.Endpoints.API) == 0 {
		return kind.Identity{}, kind.ErrUnsupported
	}
	var answer envelope
	list := kind.List[listEntry]{
		Endpoint: c.Origin.Endpoints.API[0], Path: listPath, Array: "streams",
		Fields: map[string]any{"code": &answer.Code, "server": &answer.Server, "service": &answer.Service},
	}
	err := list.Read(ctx, c, func(entry listEntry) {
		vhost, _, _ := strings.Cut(entry.URL, "/")
		if !entry.Publish.Active || vhost == kind.SRSHostForTS {
			return
		}
		if path, ok := PathOf(entry.App, entry.Name); ok {
			add(kind.Stream{VHost: vhost, Path: path, Publisher: string(entry.Publish.CID)})
		}
	})
	isPeer := answer.Server == "srsx" // it lists its origins' streams
	isList := answer.Code == 0 && !isPeer
	if err == nil && !isList {
		err = kind.ErrUnsupported
	}
	return answer.identity(), err
}

// PathOf joins an app and a name from SRS's API or hooks. ok is false if one of them is empty.
func PathOf(app, name kind.Text) (path string, ok bool) {
	plainApp := WithoutQuery(string(app))
	plainName := WithoutQuery(string(name))
	return plainApp + "/" + plainName, plainApp != "" && plainName != ""
}

// queryStart matches where SRS lets a query begin, and a parameter whose question mark is escaped or
// missing. SRS 7.0.18 takes b&key=K for the name in cam?token=a/b&key=K.
var queryStart = regexp.MustCompile(`(?i)[?#]|\.\.\.vhost\.\.\.|([&,;]|%3F|%26)[\w.-]+(=|%3D)`)

// WithoutQuery returns an app, a name or a URL from an origin up to its query, which may hold secrets.
// SRS leaves the query in place when it cannot parse an address, as with letters outside ASCII.
func WithoutQuery(text string) string {
	if !strings.ContainsAny(text, "?#.=%") { // spares most names the pattern
		return text
	}
	return queryStart.Split(text, 2)[0]
}
