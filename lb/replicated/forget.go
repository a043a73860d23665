package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

const (
	// forgetAfterTTLs is how many times Config.TTL an origin is down before the leader forgets it.
	forgetAfterTTLs = 20
	// maxDown bounds the origins that wait for that. They do not count against lb.Limits.
	maxDown       = 1000
	forgetEvery   = 2 * time.Second
	forgetPerPass = 100
	// keptTable has the keptSettings of forgotten origins, by id.
	keptTable = "forgotten-origins"
	keptFor   = 30 * 24 * time.Hour
)

// Tables describes the balancer's own tables.
func Tables() []lb.Table {
	expiry := func(row lb.Item) (time.Time, []lb.Item) { return row.Written().Add(keptFor), nil }

	return []lb.Table{{Name: keptTable, Expiry: expiry}}
}

// keptSettings is what an operator has set for an origin. Its JSON is stored in the log.
type keptSettings struct {
	Name       string    `json:"name,omitempty"`    // device id
	Address    string    `json:"address,omitempty"` // first RTMP endpoint
	Weight     *uint32   `json:"weight,omitempty"`
	Drained    bool      `json:"drained,omitempty"`
	Evacuating bool      `json:"evacuating,omitempty"`
	Deadline   time.Time `json:"deadline,omitzero"`
}

func settingsOf(o lb.Origin) keptSettings {
	k := keptSettings{Name: o.DeviceID, Address: addressOf(&o), Drained: !o.DrainUntil.IsZero(), Evacuating: o.Evacuating}
	if o.WeightPinned {
		k.Weight = &o.Weight
	}
	if o.HasDeadline() {
		k.Deadline = o.DrainUntil
	}
	return k
}

// commands returns what gives the settings to an origin.
func (k keptSettings) commands(id lb.OriginID) (commands []fsm.Command) {
	if k.Weight != nil {
		commands = append(commands, fsm.Weigh{ID: id, Weight: *k.Weight})
	}
	switch {
	case k.Evacuating:
		commands = append(commands, fsm.Evacuate{ID: id, Until: k.Deadline})
	case k.Drained:
		commands = append(commands, fsm.Drain{ID: id, Until: k.Deadline})
	}
	return commands
}

// formerSettings returns the settings of an origin that is not in the state, from the entry of its
// predecessor or else from keptTable. item is the one that they came from, if any.
func formerSettings(state *fsm.Snapshot, tables lb.Tables, o *lb.Origin) (settings keptSettings, item lb.Item) {
	if item, ok := tables.Get(keptTable, string(o.ID)); ok {
		_ = json.Unmarshal([]byte(item.Value), &settings) // unreadable: no settings
		return settings, item
	}
	if !hasOwnName(state, o) {
		return keptSettings{}, lb.Item{}
	}
	var predecessor *lb.Origin
	for old := range state.EachOrigin() {
		if isSuccessor(old, o) && (predecessor == nil || old.UpSince.After(predecessor.UpSince)) {
			predecessor = old
		}
	}
	if predecessor != nil {
		return settingsOf(*predecessor), lb.Item{}
	}
	for item := range tables.Scan(keptTable, "") {
		var kept keptSettings
		readable := json.Unmarshal([]byte(item.Value), &kept) == nil
		if readable && kept.Name == o.DeviceID && kept.Address != "" && kept.Address == addressOf(o) {
			return kept, item
		}
	}
	return keptSettings{}, lb.Item{}
}

// hasOwnName reports whether the device id of o tells it from the origins at other addresses. Replicas
// of one configuration file share theirs, and a new replica must not get the drain of an earlier one.
func hasOwnName(state *fsm.Snapshot, o *lb.Origin) bool {
	if o.DeviceID == "" {
		return false
	}
	for other := range state.EachOrigin() {
		if other.ID != o.ID && other.DeviceID == o.DeviceID && !sharesAddress(o, other) {
			return false
		}
	}
	return true
}

// isSuccessor reports whether next has the name and the address of old, as a container has after a
// restart without its files. The address alone is not enough, since pods inherit addresses.
func isSuccessor(old, next *lb.Origin) bool {
	return sharesAddress(old, next) && old.DeviceID == next.DeviceID
}

// isReplaced reports whether a successor of o runs.
func isReplaced(state *fsm.Snapshot, o *lb.Origin) bool {
	next := latestNeighbor(state, o)
	return next != nil && isSuccessor(o, next)
}

// ForgetOrigin is Remove for an origin that may return. It then gets its drain and its weight back.
// If it has either, ForgetOrigin returns lb.ErrOlderPeers while a member could not store them.
func (b *Balancer) ForgetOrigin(ctx context.Context, id lb.OriginID) error {
	state := b.snapshot.Load()
	o, known := state.Origin(id)
	if !known {
		return lb.ErrNotFound
	}
	write := lb.ItemWrite{Table: keptTable, Key: string(id)}
	settings := settingsOf(o)
	if isReplaced(state, &o) || !hasOwnName(state, &o) {
		settings.Address = "" // they are only for its id
	}
	if len(settings.commands(id)) > 0 {
		value, err := json.Marshal(settings)
		if err != nil {
			return err
		}
		write.Value = string(value)
	}
	if old, _ := b.Store().Tables().Get(keptTable, string(id)); old.Value != write.Value {
		write.Revision = old.Revision
		if err := b.Store().WriteItems(ctx, write); err != nil {
			return err
		}
	}
	return b.Remove(ctx, id)
}

func (b *Balancer) dropKept(ctx context.Context, item lb.Item) {
	if item.Value != "" {
		_ = b.Store().WriteItems(ctx, lb.ItemWrite{Table: keptTable, Key: item.Key, Revision: item.Revision}) // it expires otherwise
	}
}

// janitor forgets the origins that are gone. Each leader counts their time from its own election.
type janitor struct {
	balancer  *Balancer
	leader    *leader
	downSince map[lb.OriginID]time.Time
	next      time.Time // of a pass
}

// run makes a pass, if one is due. Failed steps are repeated by the next one.
func (j *janitor) run(ctx context.Context, now time.Time) {
	if now.Before(j.next) {
		return
	}
	j.next = now.Add(forgetEvery)
	state := j.balancer.snapshot.Load()
	down := j.observe(state, now)
	forgotten := 0
	for i, o := range down {
		if forgotten == forgetPerPass {
			break
		}
		overdue := now.Sub(j.downSince[o.ID]) > forgetAfterTTLs*j.balancer.config.TTL
		tooMany := len(down)-i > maxDown
		if !overdue && !tooMany && !isReplaced(state, o) {
			continue
		}
		err := j.forget(ctx, o.ID)
		if errors.Is(err, lb.ErrUndecided) {
			return
		}
		if err == nil {
			forgotten++
		}
	}
}

// observe returns the registered origins that are down, the longest first.
func (j *janitor) observe(state *fsm.Snapshot, now time.Time) (down []*lb.Origin) {
	before := j.downSince
	j.downSince = make(map[lb.OriginID]time.Time)
	for o := range state.EachOrigin() {
		if o.State != lb.Down || o.Static {
			continue
		}
		since, seen := before[o.ID]
		if !seen {
			since = now
		}
		// An origin that is down for a silent port still sends heartbeats, and would only register again.
		for _, signOfLife := range []time.Time{o.UpSince, j.leader.tracker.LastBeat(o.ID)} {
			if signOfLife.After(since) && !signOfLife.After(now) {
				since = signOfLife
			}
		}
		j.downSince[o.ID] = since
		down = append(down, o)
	}
	slices.SortStableFunc(down, func(a, b *lb.Origin) int { return j.downSince[a.ID].Compare(j.downSince[b.ID]) })
	return down
}

var errInUse = errors.New("the origin is in use")

// forget removes an origin, unless that would end sessions.
func (j *janitor) forget(ctx context.Context, id lb.OriginID) error {
	if o, _ := j.balancer.Origin(id); o.State != lb.Down || o.Streams > 0 {
		return errInUse
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return j.balancer.ForgetOrigin(ctx, id)
}
