package founding

import (
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"time"
)

// Retry intervals. Safety does not depend on them.
const (
	askEvery   = time.Second      // the founder repeats Ask
	checkEvery = 10 * time.Second // a holder sends Check while the founder is silent
	retryAfter = time.Second      // before the next proposal, plus jitter
)

// maxRefused bounds State.Refused. At the limit a peer does not answer, which is safe.
const maxRefused = 1024

// State is the durable state. It is saved before any message that depends on it is sent.
type State struct {
	Seq     uint64            `json:"seq"`               // of this peer's last proposal
	Promise *Proposal         `json:"promise,omitempty"` // the proposal that this peer holds
	Refused map[string]uint64 `json:"refused,omitempty"` // highest refused Seq, by founder
}

// clone shares Promise, because a Proposal is never modified.
func (s State) clone() *State {
	s.Refused = maps.Clone(s.Refused)
	return &s
}

// Peer is another peer as gossip shows it.
type Peer struct {
	ID       string
	Name     string
	Present  bool   // alive now
	Gone     bool   // left, or declared gone by an operator
	Cluster  string // UUID; empty for a newcomer
	Expect   int    // its -bootstrap-expect
	NonVoter bool
}

// candidate reports whether the peer may found a cluster with others.
func (p Peer) candidate() bool {
	return p.Present && p.Cluster == "" && p.Expect > 0 && !p.NonVoter
}

// View is what a peer knows at one moment.
type View struct {
	Member bool   // this peer has a log, so it never founds
	Peers  []Peer // all others
}

// Envelope is a message to one peer.
type Envelope struct {
	To string
	Message
}

// Effects are the caller's tasks, in order: persist Save, bootstrap Found durably, then Send. If
// Save or Found fails, the machine must be discarded.
type Effects struct {
	Save  *State
	Found *Proposal
	Send  []Envelope
}

// Machine is one peer's state machine for founding a cluster. It has no clock, does no I/O and is
// not safe for concurrent use.
//
// Safety rests on two rules. A peer holds one proposal at a time, and releases it only after one of
// its peers has refused it permanently. A founder bootstraps only a proposal that all its peers
// hold. So of two proposals that share a peer, at most one succeeds. An operator can also end a
// promise by removing its founder.
type Machine struct {
	self        Peer
	state       State
	view        View
	out         Effects
	found       bool // Found was emitted; irreversible
	lastHeard   time.Time
	lastSent    time.Time       // the last Ask or Check
	retry       time.Time       // earliest time for the next proposal
	held        map[string]bool // peers that hold our proposal
	lastFailure string          // why our last proposal failed
}

// NewMachine resumes from the saved state. self needs ID, Name, Expect and NonVoter.
func NewMachine(self Peer, saved State) *Machine {
	self.Present = true
	m := &Machine{self: self, state: *saved.clone(), held: map[string]bool{self.ID: true}}
	if m.state.Refused == nil {
		m.state.Refused = make(map[string]uint64)
	}
	return m
}

// Observe updates the view. Call it at least once a second.
func (m *Machine) Observe(now time.Time, view View) Effects {
	m.view = view
	p := m.state.Promise
	switch {
	case m.found:
	case p == nil:
		m.propose(now)
	case p.Founder == m.self.ID:
		m.collect(now, *p)
	default:
		m.await(now, *p)
	}
	return m.flush()
}

// propose starts a proposal if this peer has the lowest id among enough candidates.
func (m *Machine) propose(now time.Time) {
	d := m.decide()
	if !d.propose || now.Before(m.retry) {
		return
	}
	m.state.Seq++
	p := Proposal{Founder: m.self.ID, Seq: m.state.Seq, Peers: d.peers}
	m.state.Promise = &p
	m.held = map[string]bool{m.self.ID: true}
	m.save()
	m.collect(now, p)
}

// collect asks for promises until all peers hold our proposal or it has to be aborted.
func (m *Machine) collect(now time.Time, p Proposal) {
	if m.view.Member {
		return // p may have founded this cluster, so hold it forever
	}
	if reason := m.abortReason(p); reason != "" {
		m.abort(now, p, reason, "")
		return
	}
	if m.complete(p) || now.Sub(m.lastSent) < askEvery {
		return
	}
	m.lastSent = now
	m.send(Message{Kind: Ask, Proposal: p}, m.pending(p)...)
}

// complete emits Found if all peers hold p.
func (m *Machine) complete(p Proposal) bool {
	if m.view.Member || len(m.pending(p)) > 0 || m.abortReason(p) != "" {
		return false
	}
	m.found = true
	m.out.Found = &p
	return true
}

// abortReason returns why our proposal cannot succeed, or "".
func (m *Machine) abortReason(p Proposal) string {
	d := m.decide()
	switch {
	case d.cluster != "":
		return "the founder has met cluster " + d.cluster
	case d.misconfigured != "":
		return d.misconfigured
	case m.self.NonVoter || len(p.Peers) != m.self.Expect:
		return "the founder was started with other settings"
	}
	for _, id := range p.Peers {
		if !m.peer(id).Present {
			return m.peer(id).Name + " is unreachable"
		}
	}
	return ""
}

// await holds another peer's proposal. If the founder is silent it sends Check: one refusal
// releases all holders.
func (m *Machine) await(now time.Time, p Proposal) {
	if m.view.Member {
		return
	}
	if m.peer(p.Founder).Gone && m.decide().cluster == "" {
		m.release(now, p)
		return
	}
	if m.lastHeard.IsZero() {
		m.lastHeard = now // after a restart
	}
	if now.Sub(m.lastHeard) < checkEvery || now.Sub(m.lastSent) < checkEvery {
		return
	}
	m.lastSent = now
	m.send(Message{Kind: Check, Proposal: p}, p.Peers...)
}

// Receive handles a message. It ignores those that do not concern this peer.
func (m *Machine) Receive(now time.Time, from string, msg Message) Effects {
	p := msg.Proposal
	if p.check() != nil || !p.includes(m.self.ID) || !p.includes(from) || from == m.self.ID {
		return Effects{}
	}
	holds := p.is(m.state.Promise)
	switch msg.Kind {
	case Ask:
		if from == p.Founder {
			m.answerAsk(now, p)
		}
	case Check:
		if holds {
			m.send(Message{Kind: Held, Proposal: p}, from)
			m.noteHolder(now, from, p)
		} else {
			m.refuse(p, "it holds no such proposal")
		}
	case Held:
		if holds {
			m.noteHolder(now, from, p)
		}
	case Never:
		if holds && !m.found && !m.view.Member {
			m.giveUp(now, from, p, msg.Reason)
		}
	}
	return m.flush()
}

func (m *Machine) answerAsk(now time.Time, p Proposal) {
	if !p.is(m.state.Promise) {
		if reason := m.objection(p); reason != "" {
			m.refuse(p, reason)
			return
		}
		m.state.Promise = &p
		m.save()
	}
	m.lastHeard = now
	m.send(Message{Kind: Held, Proposal: p}, p.Founder)
}

// objection returns why this peer cannot promise p, or "".
func (m *Machine) objection(p Proposal) string {
	d := m.decide()
	switch {
	case m.view.Member:
		return m.self.Name + " has a log already"
	case d.cluster != "":
		return m.self.Name + " has met cluster " + d.cluster
	case m.self.NonVoter || m.self.Expect != len(p.Peers):
		return m.self.Name + " expects " + strconv.Itoa(m.self.Expect) + " peers"
	case d.misconfigured != "":
		return d.misconfigured
	case m.state.Promise != nil:
		return m.self.Name + " has promised to found with " + m.peer(m.state.Promise.Founder).Name
	case m.state.Refused[p.Founder] >= p.Seq:
		return m.self.Name + " has given that proposal up"
	}
	return ""
}

// noteHolder counts a promise for our proposal, or records that p's founder is alive.
func (m *Machine) noteHolder(now time.Time, from string, p Proposal) {
	switch {
	case p.Founder == m.self.ID && !m.found:
		m.held[from] = true
		m.complete(p)
	case from == p.Founder:
		m.lastHeard = now
	}
}

// giveUp drops a proposal that one of its peers has refused.
func (m *Machine) giveUp(now time.Time, from string, p Proposal, reason string) {
	if p.Founder == m.self.ID {
		m.abort(now, p, reason, from)
		return
	}
	m.release(now, p)
}

// abort drops our own proposal and releases its holders.
func (m *Machine) abort(now time.Time, p Proposal, reason, except string) {
	m.state.Promise = nil
	m.lastFailure = reason
	m.retry = now.Add(retryAfter + m.jitter())
	m.save()
	holders := slices.DeleteFunc(slices.Clone(p.Peers), func(id string) bool { return id == except })
	m.send(Message{Kind: Never, Proposal: p, Reason: reason}, holders...)
}

// release drops another peer's proposal.
func (m *Machine) release(now time.Time, p Proposal) {
	m.state.Promise = nil
	m.state.Refused[p.Founder] = max(m.state.Refused[p.Founder], p.Seq)
	m.retry = now.Add(retryAfter + m.jitter())
	m.save()
}

// refuse records that this peer will never hold p, then announces it. No record is needed for our
// own proposals, which Seq covers, or at a member, which makes no promises.
func (m *Machine) refuse(p Proposal, reason string) {
	own := p.Founder == m.self.ID
	if own && p.Seq > m.state.Seq {
		return // from another process with our identity
	}
	if !own && !m.view.Member && m.state.Refused[p.Founder] < p.Seq {
		if _, known := m.state.Refused[p.Founder]; !known && len(m.state.Refused) >= maxRefused {
			return
		}
		m.state.Refused[p.Founder] = p.Seq
		m.save()
	}
	m.send(Message{Kind: Never, Proposal: p, Reason: reason}, p.Peers...)
}

func (m *Machine) save() { m.out.Save = m.state.clone() }

// send queues msg for the given peers, except this one.
func (m *Machine) send(msg Message, to ...string) {
	for _, id := range to {
		if id != m.self.ID {
			m.out.Send = append(m.out.Send, Envelope{To: id, Message: msg})
		}
	}
}

func (m *Machine) flush() Effects {
	out := m.out
	m.out = Effects{}
	return out
}

// jitter spreads the peers' retries deterministically.
func (m *Machine) jitter() time.Duration {
	h := fnv.New32a()
	_, _ = h.Write([]byte(m.self.ID + strconv.FormatUint(m.state.Seq, 10)))
	return time.Duration(h.Sum32()%1000) * 2 * retryAfter / 1000
}

func (m *Machine) peer(id string) Peer {
	if id == m.self.ID {
		return m.self
	}
	for _, p := range m.view.Peers {
		if p.ID == id {
			return p
		}
	}
	return Peer{ID: id, Name: id}
}
