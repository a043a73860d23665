package replicated

import (
	"context"
	"encoding/json"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/shared"
)

// keptTable has the keptSettings of forgotten origins, by id.
const keptTable = "forgotten-origins"

// archive keeps what an operator has set for an origin while that origin is not in the state.
type archive struct {
	*core

	store *shared.Store
}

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

	if old := movedFrom(state, o); old != nil {
		return settingsOf(*old), lb.Item{}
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
		isNamesake := readable && kept.Name == o.DeviceID && kept.Address != ""
		if isNamesake && (kept.Address == addressOf(o) || namesDiffer(state, o)) {
			return kept, item
		}
	}

	return keptSettings{}, lb.Item{}
}

// movedFrom returns the origin whose host was rebuilt as that of o, at any address: the only one with its name,
// which is down. Otherwise it returns nil.
func movedFrom(state *fsm.Snapshot, o *lb.Origin) (old *lb.Origin) {
	if !namesDiffer(state, o) {
		return nil
	}

	for other := range state.EachOrigin() {
		if other.DeviceID != o.DeviceID {
			continue
		}

		if old != nil || other.State != lb.Down || other.Static {
			return nil
		}

		old = other
	}

	return old
}

// namesDiffer reports whether the operator tells registered origins apart by device ids: o has one, and another
// origin has another. Without that sign, o may be the next replica of one file.
func namesDiffer(state *fsm.Snapshot, o *lb.Origin) bool {
	if o.DeviceID == "" || o.Static {
		return false
	}

	for other := range state.EachOrigin() {
		if other.DeviceID != "" && other.DeviceID != o.DeviceID {
			return true
		}
	}

	return false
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
func (a *archive) ForgetOrigin(ctx context.Context, id lb.OriginID) error {
	state := a.replica.snapshot.Load()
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

	if old, _ := a.store.Tables().Get(keptTable, string(id)); old.Value != write.Value {
		write.Revision = old.Revision
		if err := a.store.WriteItems(ctx, write); err != nil {
			return err
		}
	}

	return a.log.propose(ctx, fsm.RemoveOrigin{ID: id})
}

func (a *archive) dropKept(ctx context.Context, item lb.Item) {
	if item.Value != "" {
		_ = a.store.WriteItems(ctx, lb.ItemWrite{Table: keptTable, Key: item.Key, Revision: item.Revision}) // it expires otherwise
	}
}
