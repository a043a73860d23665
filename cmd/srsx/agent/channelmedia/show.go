package channelmedia

import (
	"slices"

	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
	"srsx/proxy/session/show"
)

// ShowRunner stops a guarded channel that gets other sources, such as another camera. The controller then starts it
// again, as a new show. Within one publication, new guests would get the last segments of the old camera.
type ShowRunner struct {
	control.Runner

	Spec  channel.Spec // the last one
	Guard show.Guard
}

// Update implements [control.Runner]. Calls must not overlap.
func (r *ShowRunner) Update(next channel.Spec) {
	before := sourcesOf(r.Spec)
	keepsSource := slices.ContainsFunc(sourcesOf(next), func(in channel.Input) bool { return slices.Contains(before, in) })
	if !keepsSource && r.Guard.IsGuarded(next.Name) {
		go r.Stop()
		return
	}

	r.Spec = next
	r.Runner.Update(next)
}

// sourcesOf returns a channel's inputs without its slates.
func sourcesOf(spec channel.Spec) []channel.Input {
	live := slices.DeleteFunc(slices.Clone(spec.Inputs), func(in channel.Input) bool { return in.File != "" })
	if len(live) == 0 {
		return spec.Inputs
	}

	return live
}
