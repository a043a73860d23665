package routing

import (
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// ejections are the origins that this peer failed to reach. It places no new stream on them until
// they are back. Placed streams stay. See ADR 0005.
type ejections struct {
	mu    sync.Mutex
	byKey map[ejectionKey]*ejection // guarded by mu
}

type ejectionKey struct {
	origin    lb.OriginID
	transport lb.Protocol
}

type ejection struct {
	endpoint  string
	nextProbe time.Time
	backoff   jobs.Backoff
}

// anyTCP stands for all protocols over TCP, which fail together. Each UDP port fails by itself.
const anyTCP = lb.RTMP

func keyOf(id lb.OriginID, protocol lb.Protocol) ejectionKey {
	if protocol != lb.SRT && protocol != lb.RTC {
		protocol = anyTCP
	}
	return ejectionKey{id, protocol}
}

// eject reports whether the ejection is new.
func (e *ejections) eject(key ejectionKey, endpoint string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byKey[key] != nil {
		return false
	}

	ejected := &ejection{endpoint: endpoint, backoff: jobs.Backoff{Min: minBackoff, Max: maxBackoff}}
	ejected.nextProbe = time.Now().Add(ejected.backoff.Next())
	e.byKey[key] = ejected

	return true
}

// readmit reports whether the origin was ejected.
func (e *ejections) readmit(key ejectionKey) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, ok := e.byKey[key]
	delete(e.byKey, key)
	return ok
}

// forget readmits an origin for all protocols.
func (e *ejections) forget(id lb.OriginID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.byKey, func(key ejectionKey, _ *ejection) bool { return key.origin == id })
}

// avoid returns the origins that are ejected for TCP or for one of the protocols.
func (e *ejections) avoid(protocols ...lb.Protocol) (ids []lb.OriginID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for key := range e.byKey {
		if key.transport == anyTCP || slices.Contains(protocols, key.transport) {
			ids = append(ids, key.origin)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// due returns the endpoints to probe now, and schedules their next probe.
func (e *ejections) due(now time.Time) map[ejectionKey]string {
	e.mu.Lock()
	defer e.mu.Unlock()
	due := make(map[ejectionKey]string)
	for key, ejected := range e.byKey {
		if now.Before(ejected.nextProbe) {
			continue
		}

		ejected.nextProbe = now.Add(probeTimeout + ejected.backoff.Next())
		due[key] = ejected.endpoint
	}
	return due
}
