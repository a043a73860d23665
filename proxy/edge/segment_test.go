package edge

import (
	"testing"

	"srsx/test/kit/proxytest"
)

// numbered is a format that a player chooses, like RTMP with its message stream ID.
type numbered byte

func (n numbered) Append(b []byte, m Message) []byte { return append(append(b, byte(n)), m.Data...) }

func TestPlayersCannotMultiplyASegmentByTheirFormats(t *testing.T) {
	const size = 256 << 10
	s := &segment{messages: []Message{{Data: make([]byte, size)}}}
	proxytest.RetainsAtMost(t, 16*size, s, func() {
		for n := range numbered(200) {
			first := s.encode(n)
			second := s.encode(n)
			if first[0] != byte(n) || &first[0] != &second[0] {
				t.Fatalf("players of format %d do not share its encoding", n)
			}
		}
	})
}
