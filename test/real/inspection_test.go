//go:build full

package real

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

var isBusy = flag.Bool("busy", false, "the machine has other work, so any leg of a show may be slow")

// lastingDamage is the ten seconds on which a verdict rests, and the time in which it reaches all peers.
const lastingDamage = 12 * time.Second

// inspection is what srsx stream inspect has said at one moment.
type inspection struct {
	Code    string          `json:"verdict"`
	Summary string          `json:"text"`
	Worst   json.RawMessage `json:"worst_viewers"`

	at     time.Time
	atEdge bool
}

// inspect asks the cluster and the edge about a stream each second, until ctx ends.
func (p *performance) inspect(ctx context.Context, path string) {
	ask := func(name string) bool {
		// The show replaces a peer when it starts it again, but keeps its options.
		options := p.stage.peers[name].options
		at := peer{Peer: &peertest.Peer{Ports: options.Ports, Host: options.Host}}

		var reply struct{ Data inspection }
		if !at.ask(ctx, "/api/v1/health/streams/__defaultVhost__/"+path, &reply) {
			return false
		}

		reply.Data.at = time.Now()
		reply.Data.atEdge = name == edgePeer
		p.inspections = append(p.inspections, reply.Data)

		return true
	}

	for sleep(ctx, time.Second) {
		if !slices.ContainsFunc(p.proxies, func(proxy server) bool { return ask(proxy.name) }) {
			p.inspections = append(p.inspections, inspection{at: time.Now(), Summary: "no peer knows the stream"})
		}

		if p.edge {
			ask(edgePeer)
		}
	}
}

// wrongVerdicts also notes each change of the verdict.
func (p *performance) wrongVerdicts() (wrong []string) {
	if !slices.ContainsFunc(p.inspections, func(i inspection) bool { return i.Code != "" }) {
		return []string{"no peer has given a verdict"}
	}

	before := make(map[bool]string)
	for _, i := range p.inspections {
		if i.Code == before[i.atEdge] {
			continue
		}

		before[i.atEdge] = i.Code
		p.note("%s verdict (edge: %t): %s: %s", i.at.Format(time.TimeOnly), i.atEdge, i.Code, i.Summary)

		namesLostStream := i.Code == "origin-slow" && forgetsDuringHandshake(p.originLog())
		if !*isBusy && !p.hasCauseFor(i) && !namesLostStream {
			wrong = append(wrong, fmt.Sprintf("%s blames a leg that had no fault; the worst viewers: %s", i.Code, i.Worst))
		}
	}

	for _, v := range p.viewers {
		if p.missesDamage(v) {
			wrong = append(wrong, fmt.Sprintf("ok, although %s had lasting damage", v))
		}
	}

	return wrong
}

// hasCauseFor reports whether the show has a fault in the leg that a verdict names.
func (s *show) hasCauseFor(i inspection) bool {
	atEncoder := s.isFaulty(encodersLine) || s.has(encoderReturns)
	atOrigin := s.isFaulty(originsLine) || s.has(killOrigin, hangOrigin, restartOrigin)

	switch blamed, _, _ := strings.Cut(i.Code, "-"); {
	case blamed == "encoder":
		return atEncoder
	case blamed == "origin" && i.atEdge: // all that is upstream
		return atOrigin || atEncoder || s.isFaulty(edgesLine) || s.has(stopPeer, killPeer)
	case blamed == "origin":
		return atOrigin
	case blamed == "viewers":
		return s.isFaulty(viewersLine) || (!i.atEdge && s.isFaulty(edgesLine)) || s.mayRepeatNumbers(i)
	default:
		return true
	}
}

// mayRepeatNumbers is a limit of docs/reference/health.md. SRS numbers the packets of each publisher from 0, and hides
// that from a WebRTC viewer only if the jump back is over 128 (SrsRtcSeqJitter). Only an earlier event makes a
// publication that short.
func (s *show) mayRepeatNumbers(i inspection) bool {
	var worst []struct {
		Protocol string `json:"protocol"`
	}

	err := json.Unmarshal(i.Worst, &worst)
	blamesWebRTC := err == nil && len(worst) > 0 && worst[0].Protocol == "whep"

	return blamesWebRTC && !i.atEdge && s.is(realorigin.SRS) && s.has(encoderReturns) && len(s.events) > 1
}

// isFaulty is false for a line that is only long, unless TCP takes seconds to reach the bit rate on it.
func (s *show) isFaulty(name leg) bool {
	l := s.lines[name]
	startsSlowly := float64(s.mbit)*l.roundTrip.Seconds() >= 3

	return l.loss > 0 || l.room > 0 || startsSlowly || s.downtime(name) > 0
}

// missesDamage reports whether the verdict was ok during a long pause in a connection, or for all of a
// connection that has lost as much.
func (p *performance) missesDamage(v *viewer) bool {
	if v.protocol == hls && p.downtime(viewersLine) > 0 {
		return false // to a peer, this viewer has left
	}

	// For this long, the origin may take a healthy stream again before the viewer can decode it.
	restart := p.gop()
	if v.protocol == hls {
		restart += p.gop()
	}
	if p.uses(realorigin.MediaMTX) {
		restart += analysisTime
	}

	lasting := lastingDamage + restart

	for _, r := range v.reports {
		for _, of := range playedTracks(v.reports) {
			t := of(r)
			if t.Pause > lasting && p.wasOK(t.PauseEnd.Add(lastingDamage-t.Pause), t.PauseEnd.Add(-restart)) {
				return true
			}

			if t.Lost+t.Undecodable > lasting && p.wasOK(t.First, t.Last) {
				return true
			}
		}
	}

	return false
}

// wasOK reports whether there were verdicts in a time, and all of them were ok.
func (p *performance) wasOK(from, to time.Time) bool {
	var codes []string
	for _, i := range p.inspections {
		if i.at.After(from) && i.at.Before(to) {
			codes = append(codes, i.Code)
		}
	}

	return slices.Equal(slices.Compact(codes), []string{"ok"})
}
