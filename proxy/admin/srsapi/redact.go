package srsapi

import (
	"srsx/proxy/origin/srs"
)

// redact removes clients' credentials from the URLs in a JSON value.
func (c *Config) redact(value any) {
	switch value := value.(type) {
	case []any:
		for _, entry := range value {
			c.redact(entry)
		}
	case object:
		c.redactSplitName(value)
		for name, field := range value {
			if text, ok := field.(string); ok {
				value[name] = c.redactField(name, text)
			}
			c.redact(field)
		}
	}
}

// redactSplitName gives a stream or client its real name where SRS has taken the end of a token for it.
func (c *Config) redactSplitName(entry object) {
	url, _ := entry["url"].(string)
	stream, isSplit := c.StreamBeforeToken(url)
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
func (c *Config) redactField(name, text string) string {
	switch name {
	case "app", "name", "stream", "url":
		text = srs.WithoutQuery(text)
	}
	if c.Redact == nil {
		return text
	}
	return c.Redact(text)
}
