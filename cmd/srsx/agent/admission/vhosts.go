package admission

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

// vhostKeeper keeps the vhosts in force: the configured ones, and those with locked streams.
type vhostKeeper struct {
	vhosts identify.VHosts

	mu        sync.Mutex
	view      access.View // guarded by mu; has only the live keys and the configured vhosts
	isAdopted bool        // guarded by mu; upstream sets the vhosts
}

func (k *vhostKeeper) configure(names []string) {
	k.mu.Lock()
	k.view.VHosts = names
	k.mu.Unlock()

	k.update()
}

func (k *vhostKeeper) update() {
	k.mu.Lock()
	defer k.mu.Unlock()

	next, err := identify.NewVHosts(k.view.Listed()...)
	if err == nil && !k.isAdopted { // each name has been validated as a part of a configuration
		k.vhosts.Replace(next)
	}
}

// AdoptVHosts puts the vhosts of upstream in force, in place of this edge's own.
func (p *Policy) AdoptVHosts(names []string) {
	k := &p.listed
	k.mu.Lock()
	defer k.mu.Unlock()

	next, err := identify.NewVHosts(names...)
	if err == nil { // upstream has validated them
		k.isAdopted = true
		k.vhosts.Replace(next)
	}
}

// FollowLocks updates the vhosts when locks change, until ctx ends.
func (p *Policy) FollowLocks(ctx context.Context) {
	update := func(context.Context) { p.listed.update() }
	jobs.Run(ctx, jobs.Job{Name: "vhosts.update", AtStart: true, Watch: p.guard.Keys().LocksChanged, Do: jobs.Func(update)})
}

// NoteVHosts records the vhosts for the locks of an earlier release, which has not done that.
func (p *Policy) NoteVHosts(ctx context.Context, store lb.Store) {
	issuer := streamkey.NewIssuer(store)
	for p.configs.AwaitCaughtUp(ctx) == nil && ctx.Err() == nil {
		changed := issuer.LocksChanged()
		hasLocks := slices.Contains(issuer.LockedVHosts(), lb.DefaultVHost)
		if hasLocks && issuer.NoteVHosts(ctx, p.View().Listed()) != nil {
			jobs.Sleep(ctx, time.Second)
			continue
		}

		select {
		case <-changed:
			jobs.Sleep(ctx, time.Second) // a restore brings its vhosts after its locks
		case <-ctx.Done():
		}
	}
}
