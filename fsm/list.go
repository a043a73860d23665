package fsm

import "strings"

// ListQuery selects a page of placements.
type ListQuery struct {
	Prefix string   // see [Stream.HasPrefix]
	Origin OriginID // empty: any
	Start  int      // matches to skip
	Count  int      // maximum length of the page
}

// HasPrefix reports whether s.String() starts with prefix. The prefix may omit
// the default vhost.
func (s Stream) HasPrefix(prefix string) bool {
	text := s.String()
	return strings.HasPrefix(text, prefix) || strings.HasPrefix(strings.TrimPrefix(text, DefaultVHost+"/"), prefix)
}
