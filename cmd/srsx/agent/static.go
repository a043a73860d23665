package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/static"
)

// claimsQuestion has a key, because a topic is added to the keys of a question.
const claimsQuestion = `{"claims":true}`

func (a *agent) newKeeper() *static.Keeper {
	settings := static.Config{
		Balancer: a.balancer, CheckPort: health.Checker{}.CheckPort, Log: a.log,
		CheckNotSelf: a.originRules().CheckNotSelf, CheckReplica: a.checkReplica,
	}
	if a.group != nil {
		settings.Peers = claimants{a.group, a.node}
	}
	return static.New(settings)
}

// checkReplica keeps the names of a shared configuration within -origin-allow, wherever DNS leads later.
func (a *agent) checkReplica(configured lb.OriginID, addr netip.Addr) error {
	c := a.current()
	isEntry := func(o config.Origin) bool { return o.ID == string(configured) }
	if c.IsShared("origins") && slices.ContainsFunc(c.Origins, isEntry) && !c.OriginAllow.Contains(addr) {
		return fmt.Errorf("%s is not in -origin-allow", addr)
	}
	return nil
}

// answerClaims answers nothing while this peer does not know its origins yet.
func (a *agent) answerClaims(question []byte) []byte {
	var e envelope
	claims := a.static.Claims()
	if json.Unmarshal(question, &e) != nil || e.Topic != topicStatic || claims == nil {
		return nil
	}
	answer, _ := json.Marshal(claims) // a map of strings
	return answer
}

// claimants implements static.Peers.
type claimants struct {
	group peerGroup
	self  string
}

func (c claimants) Alive() map[string]bool {
	alive := make(map[string]bool)
	for name, state := range c.group.states() {
		if name != c.self && state != "left" {
			alive[name] = state == "alive"
		}
	}
	return alive
}

func (c claimants) Claims(ctx context.Context) iter.Seq2[string, static.Claims] {
	return func(yield func(string, static.Claims) bool) {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		for name, answer := range c.group.AskEach(limited, topicStatic.seal([]byte(claimsQuestion))) {
			var claims static.Claims
			if json.Unmarshal(answer, &claims) == nil && !yield(name, claims) {
				return
			}
		}
	}
}
