package replicated

import (
	"maps"
	"testing"
)

func TestQueueKeepsTheNewestValueOfEachKey(t *testing.T) {
	q := newWorkQueue[string, int]()
	for _, key := range []string{"failed", "marked later", "put later"} {
		q.put(key, 1)
	}
	failed, _ := q.take()
	q.mark("marked later")
	q.put("put later", 2)
	q.put("twice", 1)
	q.put("twice", 2)
	q.mark("twice")
	<-q.wake
	q.putBack(failed)
	if len(q.wake) == 0 {
		t.Error("putBack does not wake the loop")
	}
	want := map[string]int{"failed": 1, "marked later": 1, "put later": 2, "twice": 2}
	if got, all := q.take(); !maps.Equal(got, want) || all {
		t.Errorf("take = %v, %t; want %v, false", got, all, want)
	}
}

func TestQueueReportsMarkAllOnce(t *testing.T) {
	q := newWorkQueue[string, int]()
	q.markAll()
	if got, all := q.take(); got == nil || !all {
		t.Errorf("take = %#v, %t; want a map to add the keys to, and true", got, all)
	}
	if got, all := q.take(); got != nil || all {
		t.Errorf("the second take = %#v, %t; want nothing", got, all)
	}
}
