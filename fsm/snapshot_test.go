package fsm

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// everyState is the state after everyLog.
func everyState(tb testing.TB) *State {
	tb.Helper()
	return stateOf(firstVersion)
}

// stateOf is the state after logOf.
func stateOf(version uint8) *State {
	s := NewState()
	for i, batch := range logOf(version) {
		s.Apply(uint64(10+i), stamp(i), batch...)
	}
	return s
}

func snapshotOf(tb testing.TB, s *State) []byte {
	tb.Helper()
	var b bytes.Buffer
	n, err := s.Snapshot().WriteTo(&b)
	if err != nil || n != int64(b.Len()) {
		tb.Fatalf("WriteTo = %d, %v; wrote %d bytes", n, err, b.Len())
	}
	return b.Bytes()
}

func placements(s *State) []Placement { return slices.Collect(s.Placements()) }

// requireEqual fails unless two states are observably equal.
func requireEqual(tb testing.TB, got, want *State) {
	tb.Helper()
	if got.Index() != want.Index() || got.Sequence() != want.Sequence() || !got.Now().Equal(want.Now()) || got.Len() != want.Len() {
		tb.Errorf("index, sequence, now, len = %d, %d, %s, %d; want %d, %d, %s, %d", got.Index(), got.Sequence(), got.Now(), got.Len(),
			want.Index(), want.Sequence(), want.Now(), want.Len())
	}
	gotCluster, _ := got.Cluster()
	if wantCluster, _ := want.Cluster(); gotCluster != wantCluster {
		tb.Errorf("cluster = %s; want %s, or another secret", gotCluster.ID, wantCluster.ID)
	}
	if g, w := got.Origins(), want.Origins(); !reflect.DeepEqual(g, w) {
		tb.Errorf("origins = %+v; want %+v", g, w)
	}
	if g, w := placements(got), placements(want); !reflect.DeepEqual(g, w) {
		tb.Errorf("%d placements; want %d, or others", len(g), len(w))
	}
	for _, o := range want.Origins() {
		if g, w := got.StreamsOn(o.ID), want.StreamsOn(o.ID); g != w {
			tb.Errorf("streams on %s = %d; want %d", o.ID, g, w)
		}
	}
	if g, w := dueSet(got), dueSet(want); !maps.Equal(g, w) {
		tb.Errorf("%d are due; want %d, or others", len(g), len(w))
	}
	if g, w := got.Hash(), want.Hash(); g != w {
		tb.Errorf("hash = %x; want %x", g, w)
	}
}

// dueSet returns the commands that will become due, as a set.
func dueSet(s *State) map[Command]bool {
	set := make(map[Command]bool)
	end := s.Now().Add(OrphanAfter)
	for _, c := range s.Due(end, 1<<20) {
		set[c] = true
	}
	return set
}

func TestSnapshotRestores(t *testing.T) {
	for name, s := range map[string]*State{"empty": NewState(), "of every command": everyState(t), "with copies": stateOf(copiesVersion), "with items": stateOf(tablesVersion)} {
		t.Run(name, func(t *testing.T) {
			restored, err := Restore(bytes.NewReader(snapshotOf(t, s)))
			if err != nil {
				t.Fatal(err)
			}
			requireEqual(t, restored, s)
			if a, b := snapshotOf(t, restored), snapshotOf(t, s); !bytes.Equal(a, b) {
				t.Errorf("snapshot of the restored state\n%x; want\n%x", a, b)
			}
		})
	}
}

// Every format must stay readable, and the newest must be written byte for byte as before.
func TestGoldenSnapshot(t *testing.T) {
	checkGoldenSnapshot(t, firstVersion)
	checkGoldenSnapshot(t, copiesVersion)
	checkGoldenSnapshot(t, tablesVersion)
}

func checkGoldenSnapshot(t *testing.T, version uint8) {
	t.Helper()
	file := fmt.Sprintf("testdata/snapshot-v%d.hex", version)
	now := hex.EncodeToString(snapshotOf(t, stateOf(version)))
	if *update && version == SnapshotVersion {
		if err := os.WriteFile(file, []byte(now+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	golden, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(string(golden)); version == SnapshotVersion && got != now {
		t.Errorf("snapshot is\n%s; want\n%s", now, got)
	}
	b, err := hex.DecodeString(strings.TrimSpace(string(golden)))
	if err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	requireEqual(t, restored, stateOf(version))
}

func TestDamagedSnapshotIsRefused(t *testing.T) {
	good := snapshotOf(t, everyState(t))
	for n := range good {
		if _, err := Restore(bytes.NewReader(good[:n])); !errors.Is(err, ErrCorrupt) {
			t.Errorf("Restore of the first %d of %d bytes = %v; want ErrCorrupt", n, len(good), err)
		}
		for bit := range 8 {
			bad := slices.Clone(good)
			bad[n] ^= 1 << bit
			if _, err := Restore(bytes.NewReader(bad)); !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
				t.Errorf("Restore with bit %d of byte %d flipped = %v; want an error", bit, n, err)
			}
		}
	}
	if _, err := Restore(bytes.NewReader(append(slices.Clip(good), 0))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Restore with a byte after the end = %v; want ErrCorrupt", err)
	}
}

// unsealed is a snapshot as (type, payload) pairs without magic and checksums,
// which a fuzzer would not get right: see sealed.
func unsealed(tb testing.TB, snapshot []byte) []byte {
	tb.Helper()
	br := blockReader{r: bytes.NewReader(snapshot)}
	if _, err := br.open(); err != nil {
		tb.Fatal(err)
	}
	var b []byte
	for {
		kind, payload, err := br.next()
		if err != nil {
			tb.Fatal(err)
		}
		b = append(binary.LittleEndian.AppendUint16(append(b, kind), uint16(len(payload))), payload...)
		if kind == blockEnd {
			return b
		}
	}
}

// sealed is the inverse of unsealed. It accepts any input and adds valid framing.
func sealed(b []byte) []byte {
	var file bytes.Buffer
	bw := newBlockWriter(&file)
	for len(b) > 3 {
		kind := b[0]
		length := min(int(binary.LittleEndian.Uint16(b[1:])), len(b)-3)
		bw.payload = append(bw.payload, b[3:3+length]...)
		bw.flush(kind)
		b = b[3+length:]
	}
	return file.Bytes()
}

// Invalid content is refused even if its checksums are correct.
func TestInvalidSnapshotIsRefused(t *testing.T) {
	s := twoOrigins()
	applyEach(s, placeOn("a", "one"), heldByB(placeOn("a", "one")), placeOn("b", "two"), PeerGone{peerA})
	applyEach(s, placeOn("a", "both"), heldByB(placeOn("a", "both")))
	copied := placeOn("a", "copied")
	copied.Publish = true
	applyEach(s, copied, AddCopy{Stream: copied.Stream, Generation: s.Sequence() + 1, To: "b", Incarnation: incarnation("1"), Replaces: "a"})
	good := unsealed(t, snapshotOf(t, s))
	if _, err := Restore(bytes.NewReader(sealed(good))); err != nil {
		t.Fatalf("Restore of what was not changed = %v", err)
	}
	for i := range good {
		for _, with := range []byte{good[i] + 1, good[i] - 1, 0, 1, 0x7f, 0xff, 'p', 'o', 'e'} {
			bad := slices.Clone(good)
			bad[i] = with
			checkRestore(t, sealed(bad))
		}
	}
	for i := len(good) - 4; i < len(good); i++ { // the totals, a byte each
		bad := slices.Clone(good)
		bad[i]++
		if _, err := Restore(bytes.NewReader(sealed(bad))); !errors.Is(err, ErrCorrupt) {
			t.Errorf("Restore with a wrong total = %v; want ErrCorrupt", err)
		}
	}
	for _, b := range [][]byte{nil, good[:len(good)/2], append(slices.Clip(good), good...), []byte("h\x00\x00e\x00\x00")} {
		if _, err := Restore(bytes.NewReader(sealed(b))); !errors.Is(err, ErrCorrupt) {
			t.Errorf("Restore of an invalid snapshot = %v; want ErrCorrupt", err)
		}
	}
}

// checkRestore requires that a file is either refused or yields a valid state that survives another
// round trip.
func checkRestore(tb testing.TB, file []byte) {
	tb.Helper()
	s, err := Restore(bytes.NewReader(file))
	if err != nil {
		if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrVersion) {
			tb.Errorf("Restore = %v; want ErrCorrupt or ErrVersion", err)
		}
		return
	}
	if again, err := Restore(bytes.NewReader(snapshotOf(tb, s))); err != nil || again.Hash() != s.Hash() {
		tb.Errorf("what was restored of %x cannot be written and restored again: %v", file, err)
	}
	if s.Len() != len(placements(s)) {
		tb.Errorf("%d placements are counted, %d there", s.Len(), len(placements(s)))
	}
	for p := range s.Placements() {
		if !slices.IsSortedFunc(p.Holders, Holder.compare) || len(slices.Compact(slices.Clone(p.Holders))) != len(p.Holders) {
			tb.Errorf("holders %v are not a sorted set", p.Holders)
		}
	}
	s.Apply(s.Index()+1, s.Now(), s.Due(s.Now(), 100)...)
}

func FuzzRestore(f *testing.F) {
	f.Add(unsealed(f, snapshotOf(f, NewState())))
	f.Add(snapshotOf(f, everyState(f)))
	f.Add(unsealed(f, snapshotOf(f, stateOf(SnapshotVersion))))
	f.Fuzz(func(t *testing.T, b []byte) {
		checkRestore(t, b)
		checkRestore(t, sealed(b))
	})
}
