package gate

import (
	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

// ExplainAccess returns the grant that [Gate.Open] would give a client, and whether hooks would then decide.
// It takes no slot and calls no hook.
func (g *Gate) ExplainAccess(req proxy.Request) (grant proxy.Grant, hooksDecide bool, err error) {
	err = g.hold.Held()
	if err != nil {
		return grant, false, err
	}

	asked := identify.Resolve(req, g.host.Balancer())

	req, grant, asksHooks, err := g.applyRules(asked, g.rules.Explain)
	hooksDecide = asksHooks && req.Permit == nil && g.admission.Decides(req.Publish)
	if err == nil && hooksDecide {
		err = req.Unclear
	}

	err = withRemedy(&req, err)
	if err == nil && g.upstream != nil {
		grant, err = g.upstream.Explain(asked)
	}
	if err != nil {
		return proxy.Grant{}, false, err
	}

	return grant, hooksDecide, nil
}
