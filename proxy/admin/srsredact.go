package admin

import (
	"srsx/proxy"
	"srsx/proxy/discovery"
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

// redactField cuts the query off a field that holds a client's address or a part of it. Any parameter
// may be a secret of the origin or of another peer, so this does not depend on access rules.
func (s *Server) redactField(name, text string) string {
	switch name {
	case "app", "name", "stream", "url", "tcUrl", "pageUrl", "swfUrl":
		text = discovery.WithoutQuery(text)
	}
	if s.config.Redact == nil {
		return text
	}
	return s.config.Redact(text)
}
