package origintest

import (
	"path"
	"strings"
	"unicode"
)

// streamName is how the origin reads the stream in one request.
type streamName struct {
	key       string // app/name; requests with the same key get the same stream
	app, name string // for the API and for the names of files
}

// splitKey returns the name whose last part is that of the key.
func splitKey(key string) streamName {
	dir, name := path.Split(key)
	return streamName{key: key, app: strings.TrimSuffix(dir, "/"), name: name}
}

// rtmpName reads the app of connect and the name of publish or play.
func (o *Origin) rtmpName(app, name string) streamName {
	app, _, _ = strings.Cut(app, "?")
	app = strings.Trim(app, "/")
	withoutQuery, _, _ := strings.Cut(name, "?")
	n := splitKey(app + "/" + withoutQuery)
	if !o.config.Exact {
		return n
	}
	if strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		// The URL parser of SRS fails, so the name keeps its slashes and its query.
		n = streamName{app: app, name: name}
	}
	stem := n.name
	dot := strings.LastIndexByte(stem, '.')
	if dot >= 0 {
		stem = stem[:dot]
	}
	n.key = n.app + "/" + stem
	return n
}

// httpName reads the path of a live body. SRS takes the extension for a part of the name.
func (o *Origin) httpName(key, ext string) streamName {
	n := splitKey(key)
	if o.config.Exact {
		n.name += ext
	}
	return n
}
