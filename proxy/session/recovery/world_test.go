package recovery_test

import (
	"errors"
	"io"
	"os"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/recovery"
)

// world is a snapshot that a story changes.
type world struct {
	recovery.Snapshot
	machine recovery.Machine
}

type (
	change  func(*world)
	outcome func(*world) error
)

func origin(id lb.OriginID) recovery.Origin {
	return recovery.Origin{ID: id, Endpoints: lb.Endpoints{RTMP: []string{string(id)}}, Role: proxy.Live, IsKnown: true, IsUp: true}
}

func newWorld(state recovery.State) *world {
	now := time.Unix(1e9, 0)
	w := &world{machine: recovery.Machine{State: state, Cause: io.ErrUnexpectedEOF}}
	w.Snapshot = recovery.Snapshot{
		Now: now, Started: now.Add(-time.Minute), PlaceTimeout: 5 * time.Second, Grace: 5 * time.Second,
		Request: &proxy.Request{Protocol: lb.RTMP, Movable: true}, Bytes: 1, Held: true, Placed: true, Memory: &recovery.Memory{},
		Own: origin("a"), From: origin("a"),
	}

	placedOnA(w)
	w.Lease = lb.Lease{Placement: w.Placement, Origin: w.Own.Origin}

	return w
}

// do lets the time of an action pass if it only waits.
func (w *world) do(a recovery.Action, result outcome) (err error) {
	if result != nil {
		err = result(w)
	}

	if a.Kind == recovery.Wait || errors.Is(err, recovery.ErrPending) {
		w.Now = a.Until
	}

	return err
}

func (w *world) ending(err error) string {
	switch {
	case err != nil:
		return "Ends"
	case w.Canceled:
		return "too late"
	default:
		return "GoesOn"
	}
}

func then(c change) outcome {
	return func(w *world) error {
		c(w)
		return nil
	}
}

const always = 1 << 30

func fails(times int, err error) outcome {
	return func(*world) error {
		times--
		if times < 0 {
			return nil
		}

		return err
	}
}

func (w *world) place(id lb.OriginID) {
	w.Placement = lb.Placement{Origin: id, Generation: w.Placement.Generation + 1, Publishing: true}
	w.Copies = []recovery.Origin{origin(id)}
}

func placedOnA(w *world)   { w.place("a") }
func placedOnB(w *world)   { w.place("b") }
func copyOnB(w *world)     { w.Copies = append(w.Copies, origin("b")) }
func unpublished(w *world) { w.Placement.Publishing = false }
func publisher(w *world)   { w.Request.Publish = true }
func newClient(w *world)   { w.Bytes = 0 }
func creator(w *world)     { w.Lease.Created = true }
func stalled(w *world)     { w.machine.Cause = os.ErrDeadlineExceeded }
func rivalSends(w *world)  { w.RivalSilence = time.Millisecond }

func atB(w *world) {
	w.Own = origin("b")
	w.Lease.Origin = w.Own.Origin
}

func failing(w *world) {
	w.Own.IsFailing = true
	w.Own.FailedAt = w.Now
	w.From = w.Own
}

func mended(w *world) {
	w.Own.IsFailing = false
	w.From = w.Own
}

func down(w *world) {
	w.Own.IsDown = true
	w.Own.IsUp = false
	w.From = w.Own
}

func silentPull(w *world) {
	w.WaitsForUpstream = true
	w.Request.Kind = "pull"
	stalled(w)
	failing(w)
}
