package fsm

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"
)

// Peers of different releases apply the same log, so results and state must never
// change. Commit 1a86827 wrote the test data: random log entries, each with a
// checksum of its results, and the final snapshot. Do not regenerate it.
func TestApplyMatchesRelease(t *testing.T) {
	log, err := os.ReadFile("testdata/release-log.txt")
	if err != nil {
		t.Fatal(err)
	}
	s := NewState()
	for line := range strings.Lines(string(log)) {
		var entry []byte
		var want uint32
		_, err = fmt.Sscanf(line, "%x %x", &want, &entry)
		if err != nil {
			t.Fatal(err)
		}
		at, commands, decodeErr := DecodeBatch(entry)
		if decodeErr != nil {
			t.Fatal(decodeErr)
		}
		results := fmt.Append(nil, releasedFields(s.Apply(s.Index()+1, at, commands...)))
		results = bytes.ReplaceAll(results, []byte(" [] {"), []byte(" {"))    // the release has no Placement.Copies
		results = bytes.ReplaceAll(results, []byte(" <nil>}"), []byte("}"))   // nor Change.Item
		results = bytes.ReplaceAll(results, []byte(" false} "), []byte("} ")) // nor Placement.Alone
		if crc32.ChecksumIEEE(results) != want {
			t.Fatalf("entry %d: results differ from the release: %s", s.Index(), results)
		}
	}
	snapshot, err := os.ReadFile("testdata/release-snapshot.bin")
	if err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	requireEqual(t, restored, s)
}

// releasedResult is the Result of the release, which has no Holder.
type releasedResult struct {
	Err       error
	Placement Placement
	Created   bool
	Changes   []Change
}

func releasedFields(results []Result) (released []releasedResult) {
	for _, r := range results {
		released = append(released, releasedResult{r.Err, r.Placement, r.Created, r.Changes})
	}

	return released
}
