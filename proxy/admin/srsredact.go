package admin

import (
	"srsx/proxy"
	"srsx/proxy/origin/discovery"
)

// redact removes clients' credentials from the URLs in a JSON value.
func (s *Server) redact(value any) {
	switch value := value.(type) {
	case []any:
		for _, entry := range value {
			s.redact(entry)
		}
	case object:
		s.redactSplitName(value)
		for name, field := range value {
			if text, ok := field.(string); ok {
				value[name] = s.redactField(name, text)
			}
			s.redact(field)
		}
	}
}

// redactSplitName gives a stream or client its real name where SRS has taken the end of a token for it.
func (s *Server) redactSplitName(entry object) {
	url, _ := entry["url"].(string)
	stream, isSplit := s.finder.StreamBeforeToken(url)
	if !isSplit {
		return
	}
	entry["url"] = proxy.StreamURL(stream)
	entry["name"] = stream.Name
	if entry["app"] != nil {
		entry["app"] = stream.App
	}
}

// redactField cuts the query off a name, where SRS leaves it by mistake. A tcUrl keeps its parameters,
// as at SRS, except for the credentials of access rules.
func (s *Server) redactField(name, text string) string {
	switch name {
	case "app", "name", "stream", "url":
		text = discovery.WithoutQuery(text)
	}
	if s.config.Redact == nil {
		return text
	}
	return s.config.Redact(text)
}
