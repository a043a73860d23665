package sessions

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/meter"
)

// Info describes an open session. Its field names are part of the hot restart protocol.
type Info struct {
	ID       uint64 // unique in the cluster
	Stream   lb.Stream
	Origin   lb.OriginID
	Kind     proxy.Kind
	Publish  bool
	Client   netip.AddrPort
	Started  time.Time
	BytesIn  int64
	BytesOut int64
	Grant    proxy.Grant `json:",omitzero"`
	FromPeer bool        `json:",omitempty"` // see [proxy.Request]
	Indirect bool        `json:"-"`          // likewise

	WhyRelayed string `json:",omitempty"`
}

// Entry is an open session. Its exported fields must not change after [Table.Add].
type Entry struct {
	ID          uint64
	Request     proxy.Request
	Credentials Credentials // of a publisher
	Started     time.Time
	Cancel      context.CancelCauseFunc // asks the session's owner to end it
	Owner       Owner

	// IsUndecided is set while an encoder has begun a show, and the origin has neither accepted nor lost it.
	IsUndecided atomic.Bool

	permit  atomic.Pointer[proxy.Permit]
	in, out atomic.Int64
	meter   meter.Session

	mu    sync.Mutex // guards the fields below
	lease lb.Lease
	held  bool
	left  *departure // the last one; may be nil

	heardBytes int64         // see Silence
	heardAt    time.Duration // since Started
}

// Owner decides what a change in the balancer's state means for a session. Its methods must not block.
type Owner interface {
	// EndCause returns why the session must end, or nil.
	EndCause() error
	// Reconcile makes the session match the current state.
	Reconcile()
	// Notify is Reconcile after an event, which may be an operator's command that ends the session.
	Notify(event lb.Event)
}

// Permit returns what the session is admitted to.
func (e *Entry) Permit() *proxy.Permit { return e.permit.Load() }

// SetPermit sets the result of Permit.
func (e *Entry) SetPermit(p *proxy.Permit) { e.permit.Store(p) }

// Grant returns why the client was admitted.
func (e *Entry) Grant() proxy.Grant { return e.Permit().Grant() }

// IsPull reports whether this peer fetches the stream by this session. Its bytes are no ingest.
func (e *Entry) IsPull() bool { return e.Request.Kind == proxy.KindPull }

// IsViewer is false for both ends of a pull, and for the input of a channel.
func (e *Entry) IsViewer() bool { return !e.Request.Publish && !e.IsPull() && !e.Request.FromPeer }

// Bytes returns the media bytes so far, in both directions.
func (e *Entry) Bytes() int64 { return e.in.Load() + e.out.Load() }

// Count adds media bytes, in from a publisher and out to a player.
func (e *Entry) Count(in, out int64) {
	if in != 0 {
		e.in.Add(in)
	}
	if out != 0 {
		e.out.Add(out)
	}
}

// Meter returns the session's meter.
func (e *Entry) Meter() *meter.Session { return &e.meter }

// Lease returns the session's last lease, and whether the session still holds it.
func (e *Entry) Lease() (lease lb.Lease, held bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lease, e.held
}

// SetLease sets the results of Lease.
func (e *Entry) SetLease(lease lb.Lease, held bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.noteDeparture(lease.Origin.ID)
	e.lease = lease
	e.held = held
}

// SetOrigin moves the lease to another copy of its placement.
func (e *Entry) SetOrigin(o lb.Origin) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.noteDeparture(o.ID)
	e.lease.Origin = o
	e.lease.Created = false
}

// Origin returns the origin of the last lease.
func (e *Entry) Origin() lb.Origin {
	lease, _ := e.Lease()
	return lease.Origin
}

// Info returns the session's current state.
func (e *Entry) Info() Info {
	return Info{
		ID: e.ID, Stream: e.Request.Stream, Origin: e.Origin().ID,
		Kind: e.Request.Kind, Publish: e.Request.Publish, Client: e.Request.Client,
		Started: e.Started, BytesIn: e.in.Load(), BytesOut: e.out.Load(), Grant: e.Grant(), FromPeer: e.Request.FromPeer, Indirect: e.Request.Indirect,
		WhyRelayed: e.Request.WhyRelayed,
	}
}
