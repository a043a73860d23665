package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// history records the operations on one stream. It is safe for concurrent use.
type history struct {
	mu        sync.Mutex
	exchanges []exchange // guarded by mu
}

type exchange struct {
	in  invocation
	out outcome
}

func (h *history) record(e exchange) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.exchanges = append(h.exchanges, e)
}

// checkTimeout bounds one check. A dozen operations take milliseconds, unless most are unanswered.
const checkTimeout = 20 * time.Second

// check returns the number of operations and, unless they are linearizable, a violation. Streams
// may be placed on any of origins.
func (h *history) check(origins []string) (checked int, wrong string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch porcupine.CheckOperationsTimeout(placementModel(origins), operations(h.exchanges), checkTimeout) {
	case porcupine.Ok:
	case porcupine.Illegal:
		wrong = "placements are not linearizable:\n" + list(h.exchanges)
	case porcupine.Unknown:
		wrong = "placements take too long to check:\n" + list(h.exchanges)
	}
	return len(h.exchanges), wrong
}

// operations converts exchanges for Porcupine and adds the steps that clients cannot see. After a
// concurrent forget, a peer places the stream again. After a concurrent move, the player reaches a
// different origin than was first chosen. So a play gets one optional extra placement for each
// overlapping forget or move.
func operations(exchanges []exchange) []porcupine.Operation {
	var all []porcupine.Operation
	for _, e := range exchanges {
		all = append(all, porcupine.Operation{Input: e.in, Call: int64(e.in.at), Output: e.out, Return: int64(e.out.at)})
		for _, other := range exchanges {
			if e.in.action == play && other.displaces() && e.overlaps(other) {
				all = append(all, porcupine.Operation{
					Input: e.in, Call: int64(e.in.at), Output: outcome{at: never}, Return: int64(e.out.at),
				})
			}
			if e.in.action == forget && other.in.action == move && isFollowed(other, e, exchanges) {
				all = append(all, porcupine.Operation{
					Input: invocation{action: play, at: e.in.at}, Call: int64(e.in.at), Output: outcome{at: never}, Return: int64(e.afterFollow()),
				})
			}
		}
	}
	return all
}

// followTime is how long a connected player may take to follow a move.
const followTime = 100 * time.Millisecond

// isFollowed reports whether a player may still be following a move when a forget takes effect. It
// acquires the stream as a new player does, so it then places the stream again.
func isFollowed(moved, forgotten exchange, all []exchange) bool {
	concurrent := moved.in.at <= forgotten.out.at && forgotten.in.at <= moved.afterFollow()
	return moved.displaces() && forgotten.displaces() && concurrent &&
		slices.ContainsFunc(all, func(e exchange) bool { return e.in.action == play && e.in.at <= moved.out.at })
}

func (e exchange) afterFollow() time.Duration { return min(e.out.at, never-followTime) + followTime }

// displaces reports whether e may have ended or moved a placement.
func (e exchange) displaces() bool {
	changes := e.in.action == forget || e.in.action == move
	mayHaveWorked := e.out.found || e.out.at == never
	return changes && mayHaveWorked
}

func (e exchange) overlaps(other exchange) bool {
	return e.in.at <= other.out.at && other.in.at <= e.out.at
}

// list formats one exchange per line, in order of invocation.
func list(exchanges []exchange) string {
	byTime := func(a, b exchange) int { return cmp.Compare(a.in.at, b.in.at) }
	var b strings.Builder
	for _, e := range slices.SortedFunc(slices.Values(exchanges), byTime) {
		end := "..."
		if e.out.at != never {
			end = fmt.Sprintf("%.3f", e.out.at.Seconds())
		}
		_, _ = fmt.Fprintf(&b, "  %8.3f - %8s  %s\n", e.in.at.Seconds(), end, describe(e.in, e.out))
	}
	return b.String()
}
