package redislog

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/fsm"
)

const (
	attendPace = time.Second
	// lease is how long a peer counts as alive, and leads, without a sign of life.
	// One whose process has ended is missed sooner: nobody hears its channel.
	lease = 3 * time.Second
	// keepAfter is how many entries the log has when its leader makes a new base.
	keepAfter = 8192
)

// presence is who is there, as Redis last said.
type presence struct {
	gone    chan string   // a leader whose process has ended
	unheard chan struct{} // has a value when this peer does not listen where the others speak

	run    uint64 // number of this run of the peer
	double atomic.Bool

	mu     sync.Mutex // guards what follows
	leader string     // id
	peers  []Peer     // by name
}

// errDouble means that another process has the identity of this one. A peer that was
// killed and started again finds its former run for as long as the lease lasts.
var errDouble = errors.New("another peer has the identity of this one: was its data directory copied?")

// Decisive returns nil when new streams can be placed, else why not.
func (n *Node) Decisive() error {
	if n.presence.double.Load() {
		return errDouble
	}
	return n.Log.Decisive()
}

// Peers returns the peers that are in touch with Redis, by name.
func (n *Node) Peers() []Peer {
	n.presence.mu.Lock()
	defer n.presence.mu.Unlock()
	return slices.Clone(n.presence.peers)
}

func (n *Node) leader() string {
	n.presence.mu.Lock()
	defer n.presence.mu.Unlock()
	return n.presence.leader
}

// attend tells the others that this peer lives, and leads when it is to, until
// ctx ends. For a moment two may lead: whatever they say is put in order by the
// log, and may be said twice.
func (n *Node) attend(ctx context.Context) {
	pace := time.NewTicker(attendPace)
	defer pace.Stop()
	var heard time.Time
	leads, gone := false, ""
	for {
		began := time.Now()
		leader, length, err := n.sayPresent(ctx, gone)
		n.noteWrite(ctx, err)
		if err == nil {
			heard = began
		}
		if double := errors.Is(err, errDouble); n.presence.double.Swap(double) != double && double {
			n.config.Log.WarnContext(ctx, "not among the peers yet", "err", err)
		}
		now := leader == n.config.ID && err == nil || leads && err != nil && time.Since(heard) < lease
		if now != leads && (leads || n.Barrier(ctx) == nil) { // whoever leads knows all that was agreed before
			leads = now
			n.config.Log.InfoContext(ctx, "leadership changed", "leads", leads)
			n.config.Balancer.Lead(leads)
		}
		if leads && length > keepAfter {
			n.long.Store(true)
		}
		select {
		case <-ctx.Done():
			return
		case gone = <-n.presence.gone:
		case <-pace.C:
			gone = ""
		}
	}
}

//go:embed attend.lua
var attendScript string

// sayPresent runs attend.lua and keeps who is there.
func (n *Node) sayPresent(ctx context.Context, gone string) (leader string, length int64, err error) {
	self := n.config.Self()
	self.ID = n.config.ID
	about, err := json.Marshal(self)
	if err != nil {
		return "", 0, err
	}
	reads := !errors.Is(n.contact.err(), fsm.ErrVersion) // else it can decide nothing, and leaves that to others
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	reply, err := redis.NewScript(attendScript).Run(ctx, n.client(), []string{
		n.keys.peers, n.keys.leader, n.keys.log, n.keys.base, n.keys.peer + n.config.ID,
	}, n.config.ID, about, lease.Milliseconds(), keepFor.Milliseconds(), gone, n.presence.run, reads).Slice()
	if err != nil {
		return "", 0, err
	}
	if len(reply) < 3 {
		return "", 0, errDouble
	}
	leader = text(reply, 0)
	length, _ = reply[1].(int64)
	if listening, _ := reply[2].(int64); listening == 0 {
		select {
		case n.presence.unheard <- struct{}{}:
		default:
		}
	}
	var peers []Peer
	for i := 3; i < len(reply); i++ {
		var p Peer
		if json.Unmarshal([]byte(text(reply, i)), &p) == nil {
			p.Leads = p.ID == leader
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(a.Name, b.Name) })
	n.presence.mu.Lock()
	defer n.presence.mu.Unlock()
	n.presence.leader, n.presence.peers = leader, peers
	return leader, length, nil
}

// leave has the others miss this peer at once.
func (n *Node) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = n.client().HDel(ctx, n.keys.peers, n.config.ID).Err() // else the lease ends it
}
