package routing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// An origin may accept connections and send heartbeats, and still serve no client. Only real sessions show
// that, so each peer observes its own. See ADR 0053.

const outlierFailures = 3 // of sessions in a row

// outliers are the origins at which this peer's sessions fail. They get no new stream from it while
// there is another origin. The zero value is ready to use.
type outliers struct {
	mu     sync.Mutex
	byPort map[originPort]*portRecord // guarded by mu
}

// originPort is the TCP port at which an origin's sessions start.
type originPort struct {
	origin lb.OriginID
	port   lb.Protocol
}

type portRecord struct {
	failures int // in a row
	until    time.Time
	silent   bool      // the last check got no answer
	checked  time.Time // start of that check
}

func (r *portRecord) isEjected(now time.Time) bool { return r.silent || now.Before(r.until) }

// portOf returns false for SRT, whose own handshake tells whether the origin answers.
func portOf(id lb.OriginID, protocol lb.Protocol) (originPort, bool) {
	if protocol == lb.RTC {
		protocol = lb.API // signalling uses this port
	}
	return originPort{id, protocol}, protocol != lb.SRT
}

func (o *outliers) recordLocked(key originPort) *portRecord {
	if o.byPort == nil {
		o.byPort = make(map[originPort]*portRecord)
	}
	if o.byPort[key] == nil {
		o.byPort[key] = &portRecord{}
	}
	return o.byPort[key]
}

// succeeded notes that a session has got its first media. That also postpones the next check.
func (o *outliers) succeeded(key originPort) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.byPort[key]; r != nil {
		*r = portRecord{checked: time.Now()}
	}
}

// failed counts a failure. It reports whether that ejects the origin.
func (o *outliers) failed(key originPort) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordLocked(key)
	if r.isEjected(time.Now()) {
		return false
	}
	r.failures++
	if r.failures < outlierFailures {
		return false
	}
	r.failures = 0
	r.until = time.Now().Add(outlierTime)
	return true
}

// startCheck reports whether a check of the port is due, and notes its start.
func (o *outliers) startCheck(key originPort) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordLocked(key)
	if time.Since(r.checked) < portCheckPause {
		return false
	}
	r.checked = time.Now()
	return true
}

// setSilent stores the result of a check, and reports whether it is a change.
func (o *outliers) setSilent(key originPort, silent bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordLocked(key)
	changed := r.silent != silent
	r.silent = silent
	return changed
}

func (o *outliers) forget(id lb.OriginID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.byPort, func(key originPort, _ *portRecord) bool { return key.origin == id })
}

// ejected returns a copy of the records that keep new streams away.
func (o *outliers) ejected() map[originPort]portRecord {
	o.mu.Lock()
	defer o.mu.Unlock()
	var records map[originPort]portRecord
	now := time.Now()
	for key, r := range o.byPort {
		if !r.isEjected(now) {
			continue
		}
		if records == nil {
			records = make(map[originPort]portRecord)
		}
		records[key] = *r
	}
	return records
}

// Outliers returns the origins that this peer reaches but at which its sessions fail, each with what it
// has seen there.
func (c *connector) Outliers() map[lb.OriginID]string {
	reasons := make(map[lb.OriginID]string)
	for key, r := range c.outliers.ejected() {
		reason := fmt.Sprintf("%d sessions in a row have failed at its %s port", outlierFailures, key.port)
		if r.silent {
			reason = lb.SilentPortError{Port: key.port}.Error()
		}
		reasons[key.origin] = max(reasons[key.origin], reason)
	}
	return reasons
}

// withOutliers adds the outliers to the origins that a new stream avoids, unless that leaves none.
func (c *connector) withOutliers(avoid []lb.OriginID) []lb.OriginID {
	ejected := c.outliers.ejected()
	if len(ejected) == 0 {
		return avoid
	}
	all := slices.Clone(avoid)
	for key := range ejected {
		all = append(all, key.origin)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	isLeft := func(o lb.OriginStatus) bool { return o.TakesStreams() && !slices.Contains(all, o.ID) }
	if !slices.ContainsFunc(c.Balancer().Origins(), isLeft) {
		return avoid
	}
	return all
}

// isOutlier reports whether sessions of a protocol fail at an origin.
func (c *connector) isOutlier(id lb.OriginID, protocol lb.Protocol) bool {
	key, _ := portOf(id, protocol)
	_, ejected := c.outliers.ejected()[key]
	return ejected
}

// noteFailure counts a session that reached its origin and got no usable answer. What any client can
// cause does not count: a refusal, or a player's wait for a stream that is not published.
func (s *session) noteFailure(origin lb.Origin, cause error) {
	c := s.connector
	protocol := s.Request.Protocol
	key, ok := portOf(origin.ID, protocol)
	p, _, _ := c.Balancer().Lookup(s.Request.Stream)
	isOwedAnswer := s.Request.Publish || p.Publishing
	if !ok || !isOwedAnswer {
		return
	}
	isEjected := c.outliers.failed(key)
	if isEjected {
		c.config.Log.Warn("origin ejected", "origin_name", origin.Name(), "origin", origin.ID, "protocol", protocol,
			"reason", fmt.Sprintf("%d sessions in a row have failed: %s", outlierFailures, proxy.ReasonText(cause)), "for", outlierTime)
	}
}

// checkPort asks a port for an answer, if a check is due, and reports silence to the balancer. It leaves
// the other ports alone: at a full SRS, a probe would silence them too.
func (c *connector) checkPort(ctx context.Context, key originPort) {
	origin, known := c.Balancer().Origin(key.origin)
	if !known || origin.State == lb.Down {
		return
	}
	limited, cancel := context.WithTimeout(ctx, portCheckTimeout)
	defer cancel()
	err := c.checker.Check(limited, lb.OnlyPort(origin.Origin, key.port))
	silent := errors.Is(err, lb.ErrSilentPort)
	inconclusive := err != nil && !silent
	if inconclusive || ctx.Err() != nil {
		return
	}
	changed := c.outliers.setSilent(key, silent)
	cause := lb.SilentPortError{Port: key.port}
	switch {
	case changed && silent:
		c.config.Log.WarnContext(ctx, "origin ejected", "origin_name", origin.Name(), "origin", origin.ID, "protocol", key.port, "reason", cause.Error())
	case changed:
		c.config.Log.InfoContext(ctx, "origin readmitted", "origin_name", origin.Name(), "origin", origin.ID, "protocol", key.port)
	}
	if silent {
		c.Balancer().Suspect(origin.ID, cause)
	}
}

// checkPorts starts the checks of the ports at which sessions wait, and of those that were silent.
func (c *connector) checkPorts(ctx context.Context, waitedAt map[originPort]bool, running *sync.WaitGroup) {
	for key, r := range c.outliers.ejected() {
		if r.silent {
			waitedAt[key] = true
		}
	}
	for key := range waitedAt {
		if c.outliers.startCheck(key) {
			running.Go(func() { c.checkPort(ctx, key) })
		}
	}
}

// progress is the last sample of a session's bytes. Only the monitor uses it.
type progress struct {
	bytes int64
	at    time.Time
}

// noteWait adds the session's port to waitedAt if the session waits there.
func (s *session) noteWait(now time.Time, waitedAt map[originPort]bool) {
	if !s.waitsForOrigin(now) {
		return
	}
	if port, ok := portOf(s.Origin().ID, s.Request.Protocol); ok {
		waitedAt[port] = true
	}
}

// waitsForOrigin reports whether a session should have had an answer by now.
func (s *session) waitsForOrigin(now time.Time) bool {
	bytes := s.Bytes()
	if bytes != s.progress.bytes {
		s.progress = progress{bytes, now}
	}
	notStarted := bytes == 0 && now.Sub(s.Started) > startAllowance
	stalled := bytes > 0 && s.Request.Kind == "hls" && now.Sub(s.progress.at) > hlsAllowance
	if !notStarted && !stalled {
		return false
	}
	p, _, _ := s.connector.Balancer().Lookup(s.Request.Stream)
	return p.Publishing
}
