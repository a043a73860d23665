package routing

import (
	"srsx/proxy"
	"srsx/proxy/session/identify"
)

// ExplainAccess returns the grant that [Router.Open] would give a client, and whether hooks would then decide.
// It takes no slot and calls no hook.
func (r *Router) ExplainAccess(req proxy.Request) (grant proxy.Grant, hooksDecide bool, err error) {
	g := &r.gate
	err = g.hold.Held()
	if err != nil {
		return grant, false, err
	}

	req = g.addStreamsInUse(identify.Resolve(req, r.Balancer()))
	grant, err = g.rules.Explain(req)
	if err == nil {
		err = g.channels.CheckPublisher(req)
	}
	if err == nil && g.upstream != nil {
		grant, err = g.upstream.Explain(req)
	}
	if err != nil {
		return proxy.Grant{}, false, err
	}

	hooksDecide = g.needsHooks(&req, grant) && !req.Admitted && g.admission.Decides(req.Publish)
	if hooksDecide && req.Unclear != nil {
		return proxy.Grant{}, false, req.Unclear
	}
	return grant, hooksDecide, nil
}
