//go:build full

package real

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	hangTime     = 12 * time.Second
	gracePeriod  = time.Second // of a peer that is stopped
	restartDelay = time.Second // of the supervisor, after a peer has ended
)

// followUp is the second half of an event, such as the start of a peer that was killed.
type followUp struct {
	due time.Time
	do  func()
}

func (p *performance) later(after time.Duration, do func()) {
	p.followUps = append(p.followUps, followUp{due: time.Now().Add(after), do: do})
}

// pass lets time go by.
func (p *performance) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		p.runFollowUps()
	}
}

func (p *performance) runFollowUps() {
	p.followUps = slices.DeleteFunc(p.followUps, func(f followUp) bool {
		if time.Now().Before(f.due) {
			return false
		}
		f.do()
		return true
	})
}

// await waits for something that an earlier event can delay.
func (p *performance) await(what string, holds func() bool) {
	waittest.Eventually(p.t, what, func() bool {
		p.runFollowUps()
		return holds()
	})
}

// trigger starts an event, and notes for each viewer which promises apply to it.
func (p *performance) trigger(e event) {
	p.note("%s %s %s", clock(), e.action, e.peer)
	switch e.action {
	case outage:
		p.triggerOutage(e)
	case encoderReturns:
		p.encoder.leaving.Store(true)
		for _, rung := range p.rungs {
			rung.leaving.Store(true)
		}
		p.encoderIsCut(encoderRow)
	case stopPeer, killPeer, hotRestart:
		p.triggerAtPeer(e.action, p.stage.peers[e.peer])
	case drain, move, killOrigin, hangOrigin, restartOrigin:
		p.triggerAtOrigin(e.action, p.currentOrigin())
		if p.show.encoder == webRTC && !p.terminates { // it cannot change origins
			p.encoderIsCut(encoderRow)
		}
	}
}

// blip is the longest outage of an origin's line that moves no stream.
const blip = 3 * time.Second

func (p *performance) triggerOutage(e event) {
	id := p.currentOrigin()
	time.AfterFunc(e.length, p.down(e.leg, id))
	promise(p.allViewers(), undisturbedRow)

	if e.leg == originsLine && e.length > blip {
		p.spent[id] = true
		promise(p.viewers, hangRow)
	}
}

// encoderIsCut makes the encoder of the origin alone leave and return too.
func (p *performance) encoderIsCut(row string) {
	p.control.leaving.Store(true)
	promise(p.allViewers(), row)
}

func promise(viewers []*viewer, row string) {
	for _, v := range viewers {
		v.rows = append(v.rows, row)
	}
}

func (p *performance) triggerAtOrigin(a action, id string) {
	origin := p.origins[id]
	row := crashRow
	switch a {
	case drain:
		row = moveRow
		p.spent[id] = true
		p.command("origin", "drain", id)
	case move:
		row = moveRow
		ids := slices.Sorted(maps.Keys(p.origins))
		to := slices.IndexFunc(ids, func(other string) bool { return other != id && !p.spent[other] })
		p.command("placement", "move", stream, "-to", ids[to])
	case hangOrigin:
		row = hangRow
		if p.oneOrigin {
			row = onlyHangRow
		}
		p.spent[id] = true
		signal(origin.Process, syscall.SIGSTOP)
		p.later(hangTime, func() { signal(origin.Process, syscall.SIGCONT) })
	case killOrigin:
		p.spent[id] = true
		origin.Kill()
	default:
		origin.Restart(p.t)
	}
	promise(p.viewers, row)
}

func (p *performance) triggerAtPeer(a action, target *peer) {
	var serving struct {
		PID int `json:"pid,string"`
	}
	p.await(target.Node+" serves", func() bool { return !target.ending && target.ask(p.t.Context(), "/api/v1/versions", &serving) })
	if a == hotRestart {
		_ = syscall.Kill(serving.PID, syscall.SIGUSR2)
		former := serving.PID
		p.await(target.Node+" has a successor", func() bool {
			return target.ask(p.t.Context(), "/api/v1/versions", &serving) && serving.PID != former
		})
		promise(p.viewers, undisturbedRow)
		return
	}

	for _, v := range p.viewers {
		if v.isAt(target.Node) {
			v.rows = append(v.rows, ownPeerRow)
		} else if v.place == atEdge {
			v.rows = append(v.rows, upstreamRow)
		}
	}
	if p.encoder.isAt(target.Node) {
		row := encoderRow
		if a == killPeer && p.show.encoder != rtmp {
			row = udpEncoderRow
		}
		p.encoderIsCut(row)
	}
	downtime := restartDelay
	if a == stopPeer {
		downtime += gracePeriod
		signal(target.Process, syscall.SIGTERM)
	} else {
		target.Kill()
	}
	target.ending = true
	p.later(downtime, func() {
		target.Kill()
		target.start(p.t)
	})
}

// signal reaches all processes of a program, if there are any: after a hot restart a peer has two.
func signal(p *peertest.Process, s syscall.Signal) { _ = syscall.Kill(-p.PID(), s) }

// ask reads a path of the system API into reply, and reports whether that worked.
func (p *peer) ask(ctx context.Context, path string, reply any) bool {
	status, body, err := p.Try(ctx, http.MethodGet, path, nil)
	return err == nil && status == http.StatusOK && json.Unmarshal(body, reply) == nil
}

// currentOrigin returns the id of the stream's origin.
func (p *performance) currentOrigin() string {
	var reply struct {
		Data struct {
			Placements []peertest.PlacementState `json:"placements"`
		} `json:"data"`
	}
	isOfLadder := func(at peertest.PlacementState) bool { return p.ladder && at.App+"/"+at.Name != stream }
	p.await("the stream has an origin", func() bool {
		return slices.ContainsFunc(p.proxies, func(proxy server) bool {
			hasAnswered := p.stage.peers[proxy.name].ask(p.t.Context(), "/api/v1/placements", &reply)
			reply.Data.Placements = slices.DeleteFunc(reply.Data.Placements, isOfLadder)
			return hasAnswered && len(reply.Data.Placements) > 0
		})
	})
	return reply.Data.Placements[0].Origin
}

// command repeats an operator's command at the peers in turn until one accepts it.
func (p *performance) command(args ...string) {
	turn := 0
	p.await("a peer accepts the command", func() bool {
		turn++
		_, messages, code := p.stage.peers[p.proxies[turn%len(p.proxies)].name].CLI(p.t, args...)
		if code != 0 {
			p.note("%s srsx %v: %s", clock(), args, strings.TrimSpace(messages))
			p.pass(time.Second)
		}
		return code == 0
	})
}
