package store

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// stallLimit is how long a write may take before it is reported.
const stallLimit = 4 * time.Second

// Stall describes an overdue write.
type Stall struct {
	Operation string // "storing entries 7 to 9"
	Duration  time.Duration
}

type disk interface {
	raft.LogStore
	Set(key, value []byte) error
}

// watchdog reports the writes to a disk that exceed stallLimit.
type watchdog struct {
	disk

	onStall, onRecover func(Stall) // may be nil

	mu      sync.Mutex // guards all below and serializes the callbacks
	overdue int
	doing   string // the write that started the current stall
	began   time.Time
}

func (w *watchdog) StoreLogs(logs []*raft.Log) error {
	defer w.watch(fmt.Sprintf("storing entries %d to %d", logs[0].Index, logs[len(logs)-1].Index))()
	return w.disk.StoreLogs(logs)
}

func (w *watchdog) DeleteRange(lowest, highest uint64) error {
	defer w.watch(fmt.Sprintf("removing entries %d to %d", lowest, highest))()
	return w.disk.DeleteRange(lowest, highest)
}

func (w *watchdog) Set(key, value []byte) error {
	defer w.watch("storing " + string(key))()
	return w.disk.Set(key, value)
}

// watch times one write. The callbacks run in the timer's goroutine and never delay a write.
func (w *watchdog) watch(doing string) (stop func()) {
	began := time.Now()
	done := make(chan struct{})
	timer := time.AfterFunc(stallLimit, func() {
		w.addOverdue(doing, began)
		<-done
		w.removeOverdue()
	})
	return func() {
		timer.Stop()
		close(done)
	}
}

func (w *watchdog) addOverdue(doing string, began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.overdue++
	if w.overdue == 1 {
		w.doing = doing
		w.began = began
		w.report(w.onStall)
	}
}

func (w *watchdog) removeOverdue() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.overdue--
	if w.overdue == 0 {
		w.report(w.onRecover)
	}
}

func (w *watchdog) report(callback func(Stall)) {
	if callback != nil {
		callback(Stall{Operation: w.doing, Duration: time.Since(w.began)})
	}
}
