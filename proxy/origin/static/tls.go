package static

import (
	"context"
	"slices"

	"srsx/lb"
)

// keepsTLS reports whether an entry without TLS must yield to origins that have it. Another peer may
// rely on that TLS, so only an operator ends it, by removing them.
func (k *Keeper) keepsTLS(e *entry, members []lb.OriginStatus) bool {
	return dropsTLS(e, members) && !k.config.Group.IsSingle()
}

func dropsTLS(e *entry, members []lb.OriginStatus) bool {
	isEncrypted := func(o lb.OriginStatus) bool { return lb.IsEncrypted(o.Origin) }
	return !lb.IsEncrypted(e.configured.Origin) && slices.ContainsFunc(members, isEncrypted)
}

// Overruled returns the ids of this peer's entries without TLS whose origins keep it, sorted.
func (k *Keeper) Overruled() []lb.OriginID {
	return slices.Sorted(slices.Values(k.last.Load().overruled))
}

// registerEntry is [Keeper.register], but never turns an origin with TLS into a plain one.
func (k *Keeper) registerEntry(ctx context.Context, e *entry, members []lb.OriginStatus) error {
	if k.keepsTLS(e, members) {
		e.registered = make(map[lb.OriginID]lb.Registration)
		for _, o := range members {
			e.registered[o.ID] = lb.Registration{} // claimed as it is
		}

		return nil
	}

	if dropsTLS(e, members) {
		k.remove(ctx, members)
		members = nil
	}

	return k.register(ctx, e, members)
}
