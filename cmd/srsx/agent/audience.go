package agent

import (
	"srsx/lb"
	"srsx/proxy/session/access"
)

// audienceOf returns which viewers may play a stream, by the rules and the hooks.
func (a *agent) audienceOf(stream lb.Stream) access.Audience {
	audience := a.guard.Audience(stream)
	if a.hooks.Decides(false) {
		return max(audience, access.Admitted)
	}
	return audience
}
