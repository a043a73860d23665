package jobs

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"
)

// The keys of context values.
type (
	registryKey struct{}
	termKey     struct{}
)

// Registry knows the jobs of a peer that have started and not ended. The zero value is ready for use.
type Registry struct {
	mu      sync.Mutex
	entries []*entry
}

// Status is what a job has done since it started. A leader's job starts again with each term.
type Status struct {
	Name   string
	Leader bool          // it ends with the term of leadership
	Every  time.Duration // 0: no fixed interval

	Runs     int // including one in progress
	Running  bool
	LastRun  time.Time     // when it began
	Duration time.Duration // of the last run; so far, if it is in progress

	Failures    int
	LastFailure time.Time
	LastError   string // stays after a success
}

// MarshalJSON writes the form of the debug bundle, in which durations are text such as "1.5s".
func (s Status) MarshalJSON() ([]byte, error) {
	text := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return d.String()
	}

	return json.Marshal(struct {
		Name        string    `json:"name"`
		Leader      bool      `json:"leader,omitempty"`
		Every       string    `json:"every,omitempty"`
		Runs        int       `json:"runs"`
		Running     bool      `json:"running"`
		LastRun     time.Time `json:"last_run,omitzero"`
		Duration    string    `json:"duration,omitempty"`
		Failures    int       `json:"failures"`
		LastFailure time.Time `json:"last_failure,omitzero"`
		LastError   string    `json:"last_error,omitempty"`
	}{s.Name, s.Leader, text(s.Every), s.Runs, s.Running, s.LastRun, text(s.Duration), s.Failures, s.LastFailure, s.LastError})
}

// WithRegistry returns a context whose jobs r lists.
func WithRegistry(ctx context.Context, r *Registry) context.Context {
	return context.WithValue(ctx, registryKey{}, r)
}

// List returns the jobs sorted by name. It does not wait for a run in progress.
func (r *Registry) List() []Status {
	r.mu.Lock()
	defer r.mu.Unlock()

	list := make([]Status, 0, len(r.entries))
	for _, e := range r.entries {
		list = append(list, e.read())
	}

	slices.SortStableFunc(list, func(a, b Status) int { return strings.Compare(a.Name, b.Name) })

	return list
}

// Track lists a loop that keeps its own time, until ctx ends. The loop passes each run to record, which
// returns its error.
func Track(ctx context.Context, name string) (record func(run func() error) error) {
	listed, unlist := register(ctx, &Job{Name: name})
	context.AfterFunc(ctx, unlist)

	return listed.record
}

// register adds a job to the registry of ctx, if there is one.
func register(ctx context.Context, j *Job) (e *entry, remove func()) {
	e = &entry{status: Status{Name: j.Name, Leader: ctx.Value(termKey{}) != nil, Every: j.Every}}

	r, found := ctx.Value(registryKey{}).(*Registry)
	if !found {
		return e, func() {}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = append(r.entries, e)

	return e, func() { r.remove(e) }
}

func (r *Registry) remove(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.entries = slices.DeleteFunc(r.entries, func(other *entry) bool { return other == e })
}

// entry records the runs of one job.
type entry struct {
	mu     sync.Mutex
	status Status
}

func (e *entry) record(run func() error) error {
	e.begin()
	err := run()
	e.end(err)

	return err
}

func (e *entry) begin() {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.status.Runs++
	e.status.Running = true
	e.status.LastRun = time.Now()
}

func (e *entry) end(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.status.Running = false
	e.status.Duration = time.Since(e.status.LastRun)

	if err != nil {
		e.status.Failures++
		e.status.LastFailure = time.Now()
		e.status.LastError = err.Error()
	}
}

func (e *entry) read() Status {
	e.mu.Lock()
	defer e.mu.Unlock()

	status := e.status
	if status.Running {
		status.Duration = time.Since(status.LastRun)
	}

	return status
}
