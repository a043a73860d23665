package edge

import "testing"

func TestUnusedStreamsAreDeleted(t *testing.T) {
	h := NewHub(0)
	h.Play("never published").Close()
	for _, publisherFirst := range []bool{true, false} {
		p, err := h.Publish("published")
		if err != nil {
			t.Fatal(err)
		}
		v := h.Play("published")
		if publisherFirst {
			p.Close()
		}
		v.Close()
		p.Close()
	}
	if len(h.streams) > 0 {
		t.Errorf("%d unused streams remain", len(h.streams))
	}
}
