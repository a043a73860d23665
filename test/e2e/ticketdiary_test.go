//go:build full && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// retryPause is the time between two attempts of a client, and between two reloads of a playlist.
const retryPause = 500 * time.Millisecond

// errOffAir is the answer 404. It says that the stream has no media now, and turns no client away.
var errOffAir = errors.New("the stream is off air")

// diary notes how a client fares. It is safe for concurrent use.
type diary struct {
	name string

	mu           sync.Mutex // guards what follows
	lastFrames   map[string]time.Time
	setbacks     []setback
	attempts     int       // that have ended
	excusedFrom  time.Time // zero: never
	excusedUntil time.Time // zero: still
}

// setback is a refusal, or the loss of a connection.
type setback struct {
	at    time.Time
	cause string
}

func (s setback) isForbidden() bool {
	return strings.Contains(s.cause, "not allowed")
}

func (s setback) String() string {
	return clockOf(s.at) + " " + s.cause
}

// clockOf writes a time so that it is easy to find in a peer's log.
func clockOf(at time.Time) string {
	return at.Format("15:04:05.000")
}

func newDiary(name string) *diary {
	return &diary{name: name, lastFrames: make(map[string]time.Time)}
}

// keepTrying repeats a client's attempt until stop is called, or the test ends.
func keepTrying(t *testing.T, d *diary, attempt func(context.Context) error) (stop func()) {
	t.Helper()

	ctx, cancel := context.WithCancel(t.Context())

	var trying sync.WaitGroup
	trying.Go(func() {
		for {
			err := attempt(ctx)
			if ctx.Err() != nil {
				return
			}

			d.noteEnd(err)
			time.Sleep(retryPause)
		}
	})

	stop = func() {
		cancel()
		trying.Wait()
	}
	t.Cleanup(stop)

	return stop
}

func (d *diary) noteFrame(performer string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.lastFrames[performer] = time.Now()
}

func (d *diary) noteEnd(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.attempts++
	// A closed port knows no stream, and a peer can be back between two requests of the twin.
	if !errors.Is(err, errOffAir) && !errors.Is(err, syscall.ECONNREFUSED) {
		d.setbacks = append(d.setbacks, setback{at: time.Now(), cause: err.Error()})
	}
}

func (d *diary) hasGot(performer string, since time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.lastFrames[performer].After(since)
}

func (d *diary) setbacksSoFar() []setback {
	d.mu.Lock()
	defer d.mu.Unlock()

	return slices.Clone(d.setbacks)
}

func (d *diary) attemptsSoFar() int {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.attempts
}

// beginExcuse allows a peer to hold this viewer back, until endExcuse.
func (d *diary) beginExcuse() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.excusedFrom = time.Now()
}

func (d *diary) endExcuse() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.excusedUntil = time.Now()
}

func (d *diary) isExcused(at time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.excusedFrom.IsZero() || at.Before(d.excusedFrom) {
		return false
	}

	return d.excusedUntil.IsZero() || at.Before(d.excusedUntil)
}

// String has the client's name, its last frames, and the first of each run of equal setbacks.
func (d *diary) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()

	notes := []string{d.name}
	for _, performer := range ticketPerformers {
		if at, found := d.lastFrames[performer]; found {
			notes = append(notes, fmt.Sprintf("%s until %s", performer, clockOf(at)))
		}
	}

	for _, s := range slices.CompactFunc(slices.Clone(d.setbacks), func(a, b setback) bool { return a.cause == b.cause }) {
		notes = append(notes, s.String())
	}

	return strings.Join(notes, "; ")
}
