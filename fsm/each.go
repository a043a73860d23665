package fsm

import "iter"

// EachOrigin yields the origins ordered by id, without copying them. Callers must not modify them.
func (v *view) EachOrigin() iter.Seq[*Origin] {
	return func(yield func(*Origin) bool) {
		for _, o := range v.origins {
			if !yield(&o.Origin) {
				return
			}
		}
	}
}
