package suspect_test

import (
	"testing"
	"time"
)

// requireCounted checks how many failures have counted against a stream so far. For that, it crashes the stream's origins
// until it is a suspect.
func (f *fleet) requireCounted(name string, want int) {
	f.t.Helper()

	counted := 5 // make a suspect, if the origins come back
	on, err := f.publish(name)
	for err == nil && counted > -5 && len(f.SuspectStreams()) == 0 {
		crashed := on
		f.kill(crashed)
		on, err = f.publish(name)
		f.start(crashed)
		counted--
	}

	if counted != want {
		f.t.Errorf("%d failures have counted against the stream; want %d", counted, want)
	}
}

func TestCrashCountsOnlyAgainstStreamsOfThatProcess(t *testing.T) {
	withFleet(t, func(f *fleet) {
		id, err := f.publish("cam")
		f.must(err)
		f.Release(f.leases["cam"])
		delete(f.leases, "cam")

		time.Sleep(time.Second)
		f.start(id) // this process never has the stream
		f.kill(id)
		f.start(id)

		f.requireCounted("cam", 1)
	})
}

func TestOneCrashCountsOnce(t *testing.T) {
	withFleet(t, func(f *fleet) {
		id, err := f.publish("early")
		f.must(err)
		f.must(f.SetWeight(f.t.Context(), id, 1e6))
		f.kill(id)
		f.Release(f.leases["early"])

		f.dead.Delete(id) // a probe finds the next process before its heartbeat comes
		time.Sleep(5 * time.Second)
		if on, _ := f.publish("late"); on != id {
			f.t.Fatalf("the stream is on %q; want %s", on, id)
		}

		f.start(id)
		time.Sleep(time.Minute / 4)

		f.requireCounted("late", 0)
	})
}
