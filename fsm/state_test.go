package fsm

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// seeded returns a random source and logs its seed.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	seed := maphash.Bytes(maphash.MakeSeed(), nil)
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

// longName returns unique names of varying length.
func longName(i int) string { return strings.Repeat("n", i%(MaxPart/2)) + strconv.Itoa(i) }

func TestSnapshotIsImmutable(t *testing.T) {
	s := twoOrigins()
	const many = 3072
	for i := range many {
		c := placeOn("a", longName(i))
		c.Stream.App = fmt.Sprint("app", i%7)
		c.Holder.Epoch = uint64(i % 5)
		applyEach(s, c)
	}
	before := snapshotOf(t, s)
	snapshot := s.Snapshot()
	for i := range many {
		old := Stream{VHost: DefaultVHost, App: fmt.Sprint("app", i%7), Name: longName(i)}
		switch i % 4 {
		case 0:
			next := placeOn("b", strings.ToUpper(old.Name))
			next.Stream.App = "elsewhere" + strconv.Itoa(i%7)
			applyEach(s, Forget{old}, next)
		case 1:
			applyEach(s, Move{old, "b", incarnation("1")})
		case 2:
			applyEach(s, Place{Stream: old, Holder: Holder{"new", uint64(i)}, Publish: true})
		case 3:
			p, _ := s.Placement(old)
			applyEach(s, Release{old, p.Generation, p.Holders[0]})
		}
	}
	applyEach(s, RemoveOrigin{"a"}, PutOrigin{Origin: origin("c")})
	var after bytes.Buffer
	if _, err := snapshot.WriteTo(&after); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(before, after.Bytes()) {
		t.Error("the snapshot changed after it was taken")
	}
}

// Mainly for the race detector.
func TestSnapshotIsReadDuringApply(t *testing.T) {
	random := seeded(t)
	s := twoOrigins()
	for range 20 {
		snapshot := s.Snapshot()
		var want, got bytes.Buffer
		_, _ = snapshot.WriteTo(&want)
		read := make(chan struct{})
		go func() {
			defer close(read)
			_, _ = snapshot.WriteTo(&got)
		}()
		for reading := true; reading; {
			for range 100 {
				applyEach(s, randomCommand(random, s))
			}
			select {
			case <-read:
				reading = false
			default:
			}
		}
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Fatal("the snapshot changed while it was read")
		}
	}
}

func TestIndexesDoNotLeak(t *testing.T) {
	s := twoOrigins()
	applyEach(s, placeOn("a", "stays"))
	const many = 2000
	stream := func(i int) Stream {
		return Stream{VHost: "v" + strconv.Itoa(i/3), App: "app" + strconv.Itoa(i/2), Name: longName(i)}
	}
	place := func(i int) Place {
		return Place{Stream: stream(i), Origin: "a", Incarnation: incarnation("1"), Holder: Holder{"p", uint64(i % 100)}}
	}
	for i := range many {
		applyEach(s, place(i))
	}
	index := s.findOrigin("a").placed
	numbers := func() [4]int { return [4]int{s.Len(), index.records.Len(), len(s.perVHost), len(s.perHolder)} }
	full := numbers()
	for i := range 10 * many {
		p, _ := s.Placement(stream(i))
		applyEach(s, place(i+1), Release{stream(i), p.Generation, p.Holders[0]}, Forget{stream(i)}, place(i+many))
	}
	now := numbers()
	for i, what := range []string{"records", "records on the origin", "vhosts", "holders"} {
		if now[i] > full[i]+full[i]/4+2 {
			t.Errorf("%d %s after churn; want about %d as before", now[i], what, full[i])
		}
	}
	if got := s.byExpiry.Len(); got > 0 {
		t.Errorf("%d placements wait to expire; none is idle", got)
	}
	applyEach(s, RemoveOrigin{"a"})
	if left := numbers(); left != [4]int{} {
		t.Errorf("index sizes of an empty state = %v", left)
	}
}

// One log yields equal snapshots on two peers, even if one of them restarts from snapshots.
func TestReplayIsDeterministic(t *testing.T) {
	random := seeded(t)
	one := twoOrigins()
	two := twoOrigins()
	for entry := range 400 {
		var batch []Command
		for range 1 + random.IntN(30) {
			batch = append(batch, randomCommand(random, one))
		}
		at, batch, err := DecodeBatch(AppendBatch(nil, epoch.Add(time.Duration(random.Int64N(int64(OrphanAfter)))), batch))
		if err != nil {
			t.Fatal(err)
		}
		index := one.Index() + 1 + random.Uint64N(3)
		one.Apply(index, at, batch...)
		two.Apply(index, at, batch...)
		if random.IntN(20) == 0 {
			two, err = Restore(bytes.NewReader(snapshotOf(t, two)))
			if err != nil {
				t.Fatal(err)
			}
		}
		if one.Hash() != two.Hash() {
			t.Fatalf("the hashes differ after entry %d", entry)
		}
	}
	requireEqual(t, two, one)
	if !bytes.Equal(snapshotOf(t, one), snapshotOf(t, two)) {
		t.Error("the snapshots differ")
	}
}

func randomCommand(random *rand.Rand, s *State) Command {
	stream := named(longName(random.IntN(500)))
	p, _ := s.Placement(stream)
	id := OriginID([]string{"a", "b", "c"}[random.IntN(3)])
	h := Holder{Peer: []string{"p", "q"}[random.IntN(2)], Epoch: random.Uint64N(2)}
	switch random.IntN(30) {
	default:
		return Place{Stream: stream, Origin: id, Incarnation: incarnation("1"), Holder: h, Publish: random.IntN(2) == 0}
	case 1, 2, 3:
		return Release{Stream: stream, Generation: p.Generation, Holder: h}
	case 4, 5:
		return Expire{Stream: stream, Generation: p.Generation}
	case 6:
		return Unpublish{Stream: stream, Generation: p.Generation}
	case 7:
		return Undo{Stream: stream, Generation: p.Generation, Holder: h}
	case 8:
		return Move{Stream: stream, To: id, Incarnation: incarnation("1")}
	case 9:
		return Forget{Stream: stream}
	case 10:
		return PeerGone{Holder: h}
	case 11:
		return PutOrigin{Origin: originWith(string(id), func(o *Origin) { o.Weight = random.Uint32N(5) })}
	case 12:
		return SetUp{ID: id, Incarnation: incarnation("1"), Up: random.IntN(4) > 0}
	case 13:
		if random.IntN(10) == 0 {
			return RemoveOrigin{ID: id}
		}
		return Ready{ID: id}
	}
}
