package lbtest

import (
	"errors"
	"strings"
	"testing"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/shared"
	"srsx/test/kit/waittest"
)

func itemsAreComparedAndSet(t *testing.T, balancer subject) {
	owner, ok := balancer.Balancer.(interface{ Store() *shared.Store })
	if !ok {
		t.Fatal("the balancer shares its log with no store")
	}
	b := owner.Store()

	waittest.Eventually(t, "a leader", func() bool { return balancer.Decisive() == nil })
	before := b.Tables()
	keys := b.WatchTable("keys")
	others := b.WatchTable("others")
	must(t, b.WriteItems(t.Context(), lb.ItemWrite{Table: "keys", Key: "a", Value: "1"}))
	first, _ := b.Tables().Get("keys", "a")
	if first.Value != "1" || before.Len() != 0 {
		t.Fatalf("after a write: %+v, and %d items in the earlier tables; want the value 1, and none", first, before.Len())
	}
	if !isClosed(keys) || isClosed(others) {
		t.Errorf("notice for the written table: %t, for another: %t", isClosed(keys), isClosed(others))
	}

	err := b.WriteItems(t.Context(),
		lb.ItemWrite{Table: "keys", Key: "b", Value: "2"},
		lb.ItemWrite{Table: "keys", Key: "a", Value: "2", Revision: first.Revision + 1})
	if _, written := b.Tables().Get("keys", "b"); !errors.Is(err, lb.ErrConflict) || written {
		t.Errorf("with one wrong revision: %v, other item written: %t; want ErrConflict and no write", err, written)
	}
	err = b.WriteItems(t.Context(), lb.ItemWrite{Table: "keys", Key: "b", Value: strings.Repeat("x", fsm.MaxItemValue+1)})
	if !errors.Is(err, lb.ErrLimit) {
		t.Errorf("a value above the limit: %v; want ErrLimit", err)
	}
	must(t, b.WriteItems(t.Context(), lb.ItemWrite{Table: "keys", Key: "b", Value: strings.Repeat("x", fsm.MaxItemValue)}))

	must(t, b.WriteItems(t.Context(), lb.ItemWrite{Table: "keys", Key: "a", Revision: first.Revision}))
	if item, found := b.Tables().Get("keys", "a"); found {
		t.Errorf("after its deletion: %+v", item)
	}
	must(t, b.WriteItems(t.Context(), lb.ItemWrite{Table: "keys", Key: "a", Value: "3"}))
	if again, _ := b.Tables().Get("keys", "a"); again.Value != "3" || again.Revision <= first.Revision {
		t.Errorf("written again: %+v; want the value 3 and a revision above %d", again, first.Revision)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
