package edge

import "testing"

func TestMediaBeforeTheFirstKeyFrameIsNoBacklog(t *testing.T) {
	s := &stream{latest: &segment{payload: 1000}}
	start := &segment{}
	start.next.Store(s.latest)

	if got := s.unwritten(cursor{at: start, waiting: true}); got != 0 {
		t.Errorf("%d bytes wait for a new viewer; want none", got)
	}

	if got := s.unwritten(cursor{at: start, waiting: true, skips: 1}); got != 1000 {
		t.Errorf("%d bytes wait for a viewer that had to skip; want 1000", got)
	}
}
