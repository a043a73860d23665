//go:build full

package redislog_test

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"srsx/fsm"
	"srsx/lb"
	"srsx/test/kit/redistest"
)

// restoreOwn saves a backup and restores it.
func (p *peer) restoreOwn(t *testing.T) {
	t.Helper()
	var backup bytes.Buffer
	if err := p.SaveSnapshot(&backup); err != nil {
		t.Fatal(err)
	}
	if err := p.RestoreSnapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
}

func TestRestoreKeepsConcurrentWrites(t *testing.T) {
	t.Parallel()
	const streams = 1_000 // makes a restore slower than a write
	a, b := startPair(t, redistest.Start(t).Addr)
	o1, _ := b.Origin("o1")
	var places []fsm.Command
	for i := range streams {
		s := want(strconv.Itoa(i)).Stream
		places = append(places, fsm.Place{Stream: s, Origin: o1.ID, Incarnation: o1.Incarnation, Holder: fsm.Holder{Peer: "c"}})
	}
	if _, err := b.Propose(t.Context(), places...); err != nil {
		t.Fatal(err)
	}
	id := func(i int) lb.OriginID { return lb.OriginID("new" + strconv.Itoa(i)) }
	restored := make(chan struct{})
	agreed := make(chan int)
	go func() {
		n := 0
		defer func() { agreed <- n }()
		for ; ; n++ {
			select {
			case <-restored:
				return
			default:
			}
			if _, err := b.Propose(t.Context(), fsm.PutOrigin{Origin: fsm.Origin{ID: id(n)}}); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	for range 5 {
		a.restoreOwn(t)
	}
	close(restored)
	n := <-agreed
	for _, p := range []*peer{a, b} {
		if err := p.Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
		lost := 0
		for i := range n {
			if _, known := p.Origin(id(i)); !known {
				lost++
			}
		}
		if lost > 0 {
			t.Errorf("%d of %d origins are gone that came while a backup was restored", lost, n)
		}
	}
}

// A changed base is not an outage: proposals must succeed.
func TestReloadRetriesWhenBaseChanges(t *testing.T) {
	t.Parallel()
	a, b := startPair(t, redistest.Start(t).Addr)
	changed := make(chan struct{})
	change := sync.OnceFunc(func() { a.restoreOwn(t); close(changed) })
	b.hook.set(func(c redis.Cmder, send func() error) error {
		err := send()
		if c.Name() == "hmget" { // between reading the base and reading the entries
			change()
		}
		return err
	})
	a.restoreOwn(t)
	if _, err := b.Propose(t.Context(), fsm.PutOrigin{Origin: fsm.Origin{ID: "new"}}); err != nil {
		t.Errorf("Propose = %v", err)
	}
	<-changed
	if lines := b.log.Lines("out of reach"); len(lines) > 0 {
		t.Errorf("the peer complains of Redis: %s", lines)
	}
}

// The client of Redis Cluster sends an append again after a lost reply.
func TestRepeatedAppendAddsOneEntry(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	_, b := startPair(t, s.Addr)
	var repeated atomic.Int32
	b.hook.set(func(c redis.Cmder, send func() error) error {
		if strings.Contains(fmt.Sprintf("%s", c.Args()), "only-once") {
			repeated.Add(1)
			_ = send()
		}
		return send()
	})
	if _, err := b.Propose(t.Context(), fsm.PutOrigin{Origin: fsm.Origin{ID: "only-once"}}); err != nil || repeated.Load() == 0 {
		t.Fatalf("Propose = %v, after %d repeated calls", err, repeated.Load())
	}
	entries := s.XRange(t.Context(), s.Keys(t.Context(), "*:log").Val()[0], "-", "+").Val()
	entries = slices.DeleteFunc(entries, func(e redis.XMessage) bool { return !strings.Contains(fmt.Sprint(e.Values), "only-once") })
	if len(entries) != 1 {
		t.Errorf("the log has the entry %d times; want once", len(entries))
	}
}
