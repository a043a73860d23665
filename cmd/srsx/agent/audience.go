package agent

import (
	"srsx/lb"
	"srsx/proxy"
)

// audienceOf returns which viewers may play a stream, by the rules and the hooks.
func (a *agent) audienceOf(stream lb.Stream) proxy.Audience {
	audience := a.guard.Audience(stream)
	if a.hooks.Decides(false) {
		return max(audience, proxy.Admitted)
	}
	return audience
}
