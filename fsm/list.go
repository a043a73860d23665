package fsm

import (
	"iter"
	"net/url"
	"regexp"
	"slices"
	"sort"
	"strings"
)

// ListQuery selects a page of placements.
type ListQuery struct {
	Prefix string   // see [EscapePrefix] and [Stream.HasPrefix]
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

var (
	openEscape  = regexp.MustCompile(`%[[:xdigit:]]?$`)
	prefixToken = regexp.MustCompile(`%[[:xdigit:]]{2}|[^/]`)
)

// EscapePrefix writes the start of a stream's name as [Stream.String] would. Each character of
// prefix may be plain or escaped, and the last escape may be incomplete.
func EscapePrefix(prefix string) string {
	open := openEscape.FindString(prefix)
	return prefixToken.ReplaceAllStringFunc(strings.TrimSuffix(prefix, open), func(token string) string {
		if plain, err := url.PathUnescape(token); err == nil {
			token = plain
		}
		return url.PathEscape(token)
	}) + strings.ToUpper(open)
}

// List returns one page of placements, ordered by stream, and the number of matches on all pages.
// Its cost is proportional to the page. The page may be read while the state changes again.
func (s *State) List(q ListQuery) (page iter.Seq[Placement], total int) {
	placed := s.byStream
	if o := s.findOrigin(q.Origin); o != nil && q.Origin != "" {
		placed = o.placed.records
	} else if q.Origin != "" {
		placed = newTree(lessByStream)
	}
	var records []*record
	for _, span := range prefixSpans(placed, EscapePrefix(q.Prefix)) {
		skip := min(max(q.Start-total, 0), span.len)
		records = appendRecords(records, placed, span.start+skip, min(span.len-skip, q.Count-len(records)))
		total += span.len
	}
	frozen := view{origins: s.origins}
	return func(yield func(Placement) bool) {
		for _, r := range records {
			if !yield(frozen.placement(r)) {
				return
			}
		}
	}, total
}

// span is a range of positions in a tree.
type span struct{ start, len int }

// prefixSpans returns the ordered, disjoint spans of the streams that start with
// an escaped prefix, with or without the default vhost.
func prefixSpans(placed tree[*record], prefix string) (spans []span) {
	for _, whole := range closeEscape(prefix) {
		spans = append(spans, prefixSpan(placed, whole), prefixSpan(placed, DefaultVHost+"/"+whole))
	}
	slices.SortFunc(spans, func(a, b span) int { return a.start - b.start })
	end := 0
	for i, s := range spans {
		start := max(s.start, end)
		end = max(s.start+s.len, end)
		spans[i] = span{start, end - start}
	}
	return spans
}

// closeEscape returns prefix or, if it ends within an escape, each way to complete that.
func closeEscape(prefix string) (whole []string) {
	open := openEscape.FindString(prefix)
	if open == "" {
		return []string{prefix}
	}
	for b := range 256 {
		if rest, ok := strings.CutPrefix(url.PathEscape(string([]byte{byte(b)})), open); ok {
			whole = append(whole, prefix+rest)
		}
	}
	return whole
}

func prefixSpan(placed tree[*record], prefix string) span {
	var parts [3]string
	given := strings.Split(prefix, "/")
	if len(given) > len(parts) {
		return span{}
	}
	for i, part := range given {
		parts[i], _ = url.PathUnescape(part) // its escapes are complete
	}
	search := func(reached func(Stream) bool) int {
		return sort.Search(placed.Len(), func(i int) bool {
			r, _ := placed.GetAt(i)
			return reached(r.stream)
		})
	}
	first := Stream{parts[0], parts[1], parts[2]}
	start := search(func(s Stream) bool { return s.Compare(first) >= 0 })
	end := search(func(s Stream) bool { return s.Compare(first) >= 0 && !strings.HasPrefix(s.String(), prefix) })
	return span{start, end - start}
}

// appendRecords appends up to count records from a position on.
func appendRecords(to []*record, placed tree[*record], start, count int) []*record {
	if first, ok := placed.GetAt(start); ok && count > 0 {
		to = slices.Grow(to, min(count, placed.Len()-start))
		placed.Ascend(first, func(r *record) bool {
			to = append(to, r)
			count--
			return count > 0
		})
	}
	return to
}
