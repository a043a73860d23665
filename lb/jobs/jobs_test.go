package jobs_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/jobs"
)

const ms = time.Millisecond

var errBusy = errors.New("busy")

func TestSchedules(t *testing.T) {
	for name, c := range map[string]struct {
		job                jobs.Job
		start              time.Duration
		wakes, fails, want []time.Duration // in milliseconds
	}{
		"interval": {job: jobs.Job{Every: 250 * ms}, want: []time.Duration{250, 500, 750}},
		"aligned":  {job: jobs.Job{Every: 250 * ms, AtStart: true}, start: 130 * ms, want: []time.Duration{130, 500, 750}},
		"varying":  {job: jobs.Job{Next: func() time.Duration { return 400 * ms }}, wakes: []time.Duration{10}, want: []time.Duration{10, 410, 810}},
		"idle":     {job: jobs.Job{Next: func() time.Duration { return jobs.Never }}, wakes: []time.Duration{10}, want: []time.Duration{10}},
		"burst":    {job: jobs.Job{Pause: 100 * ms}, wakes: []time.Duration{10, 20, 30}, want: []time.Duration{10, 110}},
		"failure":  {job: jobs.Job{Every: 250 * ms}, fails: []time.Duration{250}, want: []time.Duration{250, 500, 750}},
		"backoff": {
			job:   jobs.Job{AtStart: true, Backoff: jobs.Backoff{Min: 10 * ms, Max: 30 * ms}},
			wakes: []time.Duration{500}, fails: []time.Duration{0, 10, 30, 500}, want: []time.Duration{0, 10, 30, 60, 500, 510},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), 990*ms)
				defer cancel()

				wake := make(chan struct{}, 1)
				for _, at := range c.wakes {
					time.AfterFunc(at*1e6, func() { jobs.Signal(wake) })
				}

				var runs []time.Duration
				c.job.Wake = wake
				c.job.Do = func(context.Context) error {
					at := time.Since(began) / ms
					runs = append(runs, at)
					if slices.Contains(c.fails, at) {
						return errBusy
					}
					return nil
				}

				time.Sleep(c.start)
				jobs.Run(ctx, c.job)

				if !slices.Equal(runs, c.want) {
					t.Errorf("runs at %d ms; want %d", runs, c.want)
				}
			})
		})
	}
}

// A test under synctest starts on a boundary. Many jobs give a race with the first tick its chance.
func TestJobThatStartsOnABoundaryKeepsItsFirstTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registry jobs.Registry
		job := jobs.Job{Every: time.Second, Do: jobs.Func(func(context.Context) {})}
		stop := jobs.Start(jobs.WithRegistry(t.Context(), &registry), slices.Repeat([]jobs.Job{job}, 2000)...)
		defer stop()

		time.Sleep(1500 * ms)

		if slices.ContainsFunc(registry.List(), func(s jobs.Status) bool { return s.Runs != 1 }) {
			t.Error("a job has missed its first tick")
		}
	})
}

func TestChangeDuringARunIsNotMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changed := make(chan struct{})
		runs := 0
		changeOnce := func(context.Context) {
			runs++
			if runs == 1 {
				close(changed)
				changed = make(chan struct{})
			}
		}

		stop := jobs.Start(t.Context(), jobs.Job{AtStart: true, Watch: func() <-chan struct{} { return changed }, Do: jobs.Func(changeOnce)})
		synctest.Wait()
		stop()

		if runs != 2 {
			t.Errorf("%d runs; want 2", runs)
		}
	})
}

func TestTrackedLoopIsListedUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registry jobs.Registry
		ctx, cancel := context.WithCancel(jobs.WithRegistry(t.Context(), &registry))

		err := jobs.Track(ctx, "loop")(func() error { return errBusy })
		if got := registry.List(); !errors.Is(err, errBusy) || len(got) != 1 || got[0].LastError != "busy" {
			t.Errorf("err = %v, list = %+v; want the failure in both", err, got)
		}

		cancel()
		synctest.Wait()

		if got := registry.List(); len(got) > 0 {
			t.Errorf("list = %+v; want none", got)
		}
	})
}

// slowToEnd runs until a second after the end of ctx.
func slowToEnd(ctx context.Context) {
	<-ctx.Done()
	time.Sleep(time.Second)
}

func TestRegistryListsJobsUntilTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registry jobs.Registry
		began := time.Now()
		stop := jobs.Start(jobs.WithRegistry(t.Context(), &registry),
			jobs.Job{Name: "hangs", AtStart: true, Do: jobs.Func(slowToEnd)},
			jobs.Job{Name: "fails", Every: time.Second, Do: func(context.Context) error { return errBusy }},
		)

		time.Sleep(2500 * ms)

		last := began.Add(2 * time.Second)
		want := []jobs.Status{
			{Name: "fails", Every: time.Second, Runs: 2, LastRun: last, Failures: 2, LastFailure: last, LastError: "busy"},
			{Name: "hangs", Runs: 1, Running: true, LastRun: began, Duration: 2500 * ms},
		}
		if got := registry.List(); !slices.Equal(got, want) {
			t.Errorf("list = %+v; want %+v", got, want)
		}

		stop()

		if got := registry.List(); len(got) > 0 {
			t.Errorf("after stop, list = %+v; want none", got)
		}
	})
}

func TestTermsDoNotOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registry jobs.Registry
		ctx, cancel := context.WithTimeout(jobs.WithRegistry(t.Context(), &registry), time.Minute)
		defer cancel()

		leads := make(chan bool, 5)
		for _, isLeader := range []bool{false, true, true, false, true} {
			leads <- isLeader
		}

		terms := 0
		began := time.Now()
		time.AfterFunc(30*time.Second, func() {
			if got := registry.List(); len(got) != 1 || !got[0].Leader || got[0].LastRun.Sub(began) < 2*time.Second {
				t.Errorf("list = %+v; want one leader's job that has waited for two terms", got)
			}
		})

		jobs.Lead(ctx, leads, func(term context.Context) {
			jobs.Run(term, jobs.Job{AtStart: true, Do: jobs.Func(slowToEnd)})
			slowToEnd(term)
			terms++
		})

		if terms != 3 {
			t.Errorf("%d terms have ended; want 3", terms)
		}
	})
}

func TestBackoffGrowsWithinItsJitter(t *testing.T) {
	backoff := jobs.Backoff{Min: 100 * ms, Max: 300 * ms, Factor: 1.5, Jitter: 0.25}
	jittered := false

	for _, most := range []time.Duration{100 * ms, 150 * ms, 225 * ms, 300 * ms, 300 * ms} {
		got := backoff.Next()
		if got > most || got < most*3/4 {
			t.Errorf("delay = %s; want up to a quarter below %s", got, most)
		}
		jittered = jittered || got != most
	}

	if !jittered {
		t.Error("no delay has jitter")
	}
}

func TestRetryKeepsTheErrorBeforeACancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 250*ms)
		defer cancel()

		attempts := 0
		err := jobs.Retry(ctx, jobs.Backoff{Min: 10 * ms}, func() (bool, error) {
			attempts++
			if !jobs.Sleep(ctx, 100*ms) {
				return true, ctx.Err()
			}
			return true, errBusy
		})

		if attempts != 3 || !errors.Is(err, errBusy) {
			t.Errorf("%d attempts end with %v; want 3 and %v", attempts, err, errBusy)
		}
	})
}
