package hook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"srsx/proxy"
)

// statusError is a status of 400 to 499, by which a hook denies.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

// endpoint is one URL of one action.
type endpoint struct{ action, url string }

type outcome struct {
	hasAgreed bool
	failure   Failure // of the last call; zero: the hook works
}

// Failure is a failed call of a hook.
type Failure struct {
	Text string
	At   time.Time
}

// outcomes remembers how the configured hooks have answered.
type outcomes struct {
	mu   sync.Mutex
	last map[endpoint]outcome // guarded by mu
}

// note records the result of [caller.send]. A denial is the hook's job. But a status such as 401 or 404 from
// a hook that has never agreed points to a wrong URL.
func (o *outcomes) note(ctx context.Context, to endpoint, err error) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return // the client has left
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	next := outcome{hasAgreed: err == nil || o.last[to].hasAgreed}
	status, hasStatus := errors.AsType[statusError](err)
	seemsWrong := hasStatus && status != http.StatusForbidden && !next.hasAgreed
	onlyNotifies := to.action == "on_stop" || to.action == "on_unpublish"
	if errors.Is(err, proxy.ErrNoDecision) || seemsWrong || (err != nil && onlyNotifies) {
		next.failure.At = time.Now()
		next.failure.Text = fmt.Sprintf("the last call of %s failed at %s: %v", to.action, next.failure.At.UTC().Format(time.RFC3339), err)
	}
	o.last[to] = next
}

// keep forgets the hooks that a configuration no longer has.
func (o *outcomes) keep(c *Config) {
	urls := map[string][]string{"on_publish": c.OnPublish, "on_play": c.OnPlay, "on_unpublish": c.OnUnpublish, "on_stop": c.OnStop}

	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.last, func(to endpoint, _ outcome) bool { return !slices.Contains(urls[to.action], to.url) })
}

// Failures describes the hooks whose last call has failed, sorted. No text has the query of a URL.
func (h *Hooks) Failures() (failures []Failure) {
	h.outcomes.mu.Lock()
	defer h.outcomes.mu.Unlock()
	for _, last := range h.outcomes.last {
		if last.failure.Text != "" {
			failures = append(failures, last.failure)
		}
	}

	slices.SortFunc(failures, func(a, b Failure) int { return cmp.Compare(a.Text, b.Text) })
	return failures
}
