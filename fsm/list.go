package fsm

import (
	"iter"
	"net/url"
	"sort"
	"strings"
)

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

// List returns one page of placements, ordered by stream, and the number of
// matches on all pages. Its cost is proportional to the page, unless q has an
// origin or a prefix with escapes: then it scans the range of the prefix.
func (v *view) List(q ListQuery) (page []Placement, total int) {
	literal := literalPrefix(q.Prefix)
	matches := func(r *record) bool {
		return (q.Origin == "" || r.origin.id == q.Origin) && (literal == q.Prefix || r.stream.HasPrefix(q.Prefix))
	}
	for _, span := range v.prefixSpans(literal) {
		if q.Origin == "" && literal == q.Prefix {
			skip := min(max(q.Start-total, 0), span.len)
			for r := range v.recordsAt(span.start+skip, min(span.len-skip, q.Count-len(page))) {
				page = append(page, v.placement(r))
			}
			total += span.len
			continue
		}
		for r := range v.recordsAt(span.start, span.len) {
			if !matches(r) {
				continue
			}
			if total++; total > q.Start && len(page) < q.Count {
				page = append(page, v.placement(r))
			}
		}
	}
	return page, total
}

// literalPrefix cuts prefix at the first character that [Stream.String] would escape.
func literalPrefix(prefix string) string {
	for i, c := range prefix {
		if c != '/' && url.PathEscape(string(c)) != string(c) {
			return prefix[:i]
		}
	}
	return prefix
}

// span is a range of positions in the placements ordered by stream.
type span struct{ start, len int }

// prefixSpans returns the ordered, disjoint spans of the streams that start with
// a literal prefix, with or without the default vhost.
func (v *view) prefixSpans(prefix string) []span {
	a, b := v.prefixSpan(prefix), v.prefixSpan(DefaultVHost+"/"+prefix)
	if b.start < a.start {
		a, b = b, a
	}
	overlap := min(max(a.start+a.len-b.start, 0), b.len)
	return []span{a, {b.start + overlap, b.len - overlap}}
}

func (v *view) prefixSpan(prefix string) span {
	var parts [3]string
	given := strings.Split(prefix, "/")
	if len(given) > len(parts) {
		return span{}
	}
	copy(parts[:], given)
	first := Stream{parts[0], parts[1], parts[2]}
	start := v.search(func(s Stream) bool { return s.Compare(first) >= 0 })
	end := v.search(func(s Stream) bool { return s.Compare(first) >= 0 && !strings.HasPrefix(s.String(), prefix) })
	return span{start, end - start}
}

// search is sort.Search over the placed streams.
func (v *view) search(reached func(Stream) bool) int {
	return sort.Search(v.Len(), func(i int) bool {
		r, _ := v.byStream.GetAt(i)
		return reached(r.stream)
	})
}

// recordsAt yields up to count records from a position on.
func (v *view) recordsAt(start, count int) iter.Seq[*record] {
	return func(yield func(*record) bool) {
		if first, ok := v.byStream.GetAt(start); ok {
			v.byStream.Ascend(first, func(r *record) bool {
				count--
				return count >= 0 && yield(r)
			})
		}
	}
}
