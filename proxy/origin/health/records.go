package health

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb"
)

// Key names a [Record]. It has the endpoint, because a new incarnation may have another address.
type Key struct {
	Origin   lb.OriginID
	Port     lb.Protocol
	endpoint string
}

// KeyOf returns the key of the port at which the sessions of a protocol start.
func KeyOf(o *lb.Origin, protocol lb.Protocol) Key {
	if protocol == lb.RTC {
		protocol = lb.API // signalling uses this port, and a probe can connect to it
	}

	key := Key{Origin: o.ID, Port: protocol}
	if endpoints := o.Endpoints.Of(protocol); len(endpoints) > 0 {
		key.endpoint = endpoints[0]
	}

	return key
}

// MainPort returns the key of the port that is pinged, which stands for the origin's process.
func MainPort(o *lb.Origin) Key {
	for _, port := range []lb.Protocol{lb.RTMP, lb.HTTP} {
		if len(o.Endpoints.Of(port)) > 0 {
			return KeyOf(o, port)
		}
	}

	return KeyOf(o, lb.API)
}

// Records holds one [Record] for each port. The zero value is ready to use, and it is safe for concurrent use.
type Records struct {
	mu    sync.Mutex
	byKey map[Key]*Record // guarded by mu
}

// Handle gives an event to the record of a port.
func (t *Records) Handle(key Key, e Event) []Action {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.byKey == nil {
		t.byKey = make(map[Key]*Record)
	}
	if t.byKey[key] == nil {
		t.byKey[key] = &Record{}
	}

	return t.byKey[key].Handle(time.Now(), e)
}

// read calls f with the record of a port, if it has one.
func (t *Records) read(key Key, f func(*Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if r := t.byKey[key]; r != nil {
		f(r)
	}
}

// each yields all records under the lock.
func (t *Records) each(yield func(Key, *Record) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for key, r := range t.byKey {
		if !yield(key, r) {
			return
		}
	}
}

// Trouble is [Record.Trouble] of a port.
func (t *Records) Trouble(key Key, stream lb.Stream) (trouble Trouble) {
	t.read(key, func(r *Record) { trouble = r.Trouble(time.Now(), stream) })
	return trouble
}

// Verdict is the trouble of a port.
type Verdict struct {
	Key
	Trouble
}

// Verdicts returns the ports that should not get a stream, the gravest first. The stream may be zero.
func (t *Records) Verdicts(stream lb.Stream) (verdicts []Verdict) {
	now := time.Now()
	for key, r := range t.each {
		if trouble := r.Trouble(now, stream); trouble != None {
			verdicts = append(verdicts, Verdict{key, trouble})
		}
	}

	slices.SortFunc(verdicts, func(a, b Verdict) int {
		return cmp.Or(cmp.Compare(b.Trouble, a.Trouble), cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Port, b.Port))
	})

	return verdicts
}

// Refusals returns how many streams each origin has just refused, unless it is known to have accepted an encoder.
func (t *Records) Refusals() map[lb.OriginID]int {
	refused := make(map[lb.OriginID]int)
	accepting := make(map[lb.OriginID]bool)
	for key, r := range t.each {
		refused[key.Origin] += len(r.refused)
		accepting[key.Origin] = accepting[key.Origin] || r.hasAccepted
	}

	maps.DeleteFunc(refused, func(id lb.OriginID, _ int) bool { return accepting[id] })

	return refused
}

func (t *Records) hasRefusals() (found bool) {
	for _, r := range t.each {
		found = found || len(r.refused) > 0 || r.overruled > 0
	}

	return found
}

func (t *Records) keys() []Key { return slices.Collect(maps.Keys(maps.Collect(t.each))) }

// Status reports whether the last ping of an origin has failed, and when its last recent failure was.
func (t *Records) Status(o *lb.Origin) (isFailing bool, failedAt time.Time) {
	t.read(MainPort(o), func(r *Record) {
		if time.Since(r.failedAt) < FailureMemory {
			isFailing = r.isFailing
			failedAt = r.failedAt
		}
	})

	return isFailing, failedAt
}

// Wait returns for how long the pings of an origin have had no answer. A refusal is an answer.
func (t *Records) Wait(o *lb.Origin) (wait time.Duration) {
	t.read(MainPort(o), func(r *Record) {
		if !r.waitFrom.IsZero() {
			wait = time.Since(r.waitFrom)
		}
	})

	return wait
}
