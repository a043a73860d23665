package srsapi

import (
	"srsx/lb"
	"srsx/proxy/origin/srs"
)

// redactor keeps clients' credentials out of responses.
type redactor struct {
	redactURL         func(string) string // may be nil
	streamBeforeToken func(url string) (stream lb.Stream, isSplit bool)
}

// redact removes clients' credentials from the URLs in a JSON value.
func (r *redactor) redact(value any) {
	switch value := value.(type) {
	case []any:
		for _, entry := range value {
			r.redact(entry)
		}
	case object:
		r.redactSplitName(value)
		for name, field := range value {
			if text, ok := field.(string); ok {
				value[name] = r.redactField(name, text)
			}
			r.redact(field)
		}
	}
}

// redactSplitName gives a stream or client its real name where SRS has taken the end of a token for it.
func (r *redactor) redactSplitName(entry object) {
	url, _ := entry["url"].(string)
	stream, isSplit := r.streamBeforeToken(url)
	if !isSplit {
		return
	}
	entry["url"] = srs.StreamURL(stream)
	entry["name"] = stream.Name
	if entry["app"] != nil {
		entry["app"] = stream.App
	}
}

// redactField cuts the query off a name, where SRS leaves it by mistake. A tcUrl keeps its parameters,
// as at SRS, except for the credentials of access rules.
func (r *redactor) redactField(name, text string) string {
	switch name {
	case "app", "name", "stream", "url":
		text = srs.WithoutQuery(text)
	}
	if r.redactURL == nil {
		return text
	}
	return r.redactURL(text)
}
