package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

// eventsAPI records the events of streams, origins and peers, and streams them to clients.
type eventsAPI struct {
	balancer lb.Balancer
	leader   func() (name, reason string)
	states   func() map[string]group.State
	names    *originNames
	views    *views
	timeline timeline
}

func (a *eventsAPI) operations(rules ClientRules) []operation {
	return []operation{
		{
			route: "GET /api/v1/events", serve: whileGranted(rules, a.serve),
			id: "followEvents", query: "recent:boolean", data: media("text/event-stream"),
		},
	}
}

// record records the balancer's events until ctx ends.
func (a *eventsAPI) record(ctx context.Context) {
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		events, cancel := a.balancer.Events()
		a.names.remember()
		if !isFirst {
			a.timeline.dropAll() // the subscribers have missed events too
		}

		stop := context.AfterFunc(ctx, cancel)
		for e := range events { // until ctx ends, the balancer closes, or this reader has been too slow
			a.timeline.add(a.views.liveEvent(e))
		}

		stop()
		cancel()
		jobs.Sleep(ctx, pollInterval)
	}
}

// peersJob polls local state for changes of the leader and the peers.
func (a *eventsAPI) peersJob() jobs.Job {
	var lastLeader string
	var lastStates map[string]group.State // nil before the first poll

	poll := func(context.Context) {
		leader, reason := a.leader()
		if leader != lastLeader {
			a.timeline.add(leaderEvent(leader, reason))
		}
		lastLeader = leader

		states := a.states()
		if lastStates != nil {
			a.timeline.add(peerEvents(lastStates, states)...)
		}
		lastStates = states
	}

	return jobs.Job{Name: "events.peers", Every: pollInterval, Do: jobs.Func(poll)}
}

// peerEvents compares two maps of peer states.
func peerEvents(before, now map[string]group.State) (events []eventView) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if now[name] != before[name] {
			events = append(events, eventView{At: time.Now(), Kind: "peer-" + string(now[name]), Peer: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, known := now[name]; !known && before[name] != group.Left {
			events = append(events, eventView{At: time.Now(), Kind: "peer-left", Peer: name, Reason: "not heard of any more"})
		}
	}
	return events
}

func leaderEvent(name, reason string) eventView {
	if name == "" {
		return eventView{At: time.Now(), Kind: "leader-lost", Reason: "no majority, or an election"}
	}
	return eventView{At: time.Now(), Kind: "leader", Peer: name, Reason: reason}
}

// closeStreams ends all event streams for a hot restart. Their clients reconnect to the new process.
func (a *eventsAPI) closeStreams() {
	a.timeline.closed.Store(true)
	a.timeline.dropAll()
}

// serve sends server-sent events until the client leaves. ?recent adds past events first. A slow
// client is disconnected, since it must read the state again anyway.
func (a *eventsAPI) serve(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	recent, live := a.timeline.subscribe()
	defer a.timeline.unsubscribe(live)
	var text []byte
	if r.URL.Query().Has("recent") {
		text = appendEvents(nil, recent...)
	}
	text = append(text, ": live\n\n"...)
	const keepAlive, writeTimeout = 15 * time.Second, 10 * time.Second
	beat := time.NewTicker(keepAlive)
	defer beat.Stop()
	for {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		_, err := w.Write(text)
		if err != nil || control.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-beat.C:
			text = []byte(": quiet\n\n")
		case e, ok := <-live:
			if !ok {
				return
			}
			text = appendEvents(nil, e)
		}
	}
}

func appendEvents(text []byte, events ...eventView) []byte {
	for _, e := range events {
		if body, err := json.Marshal(e); err == nil {
			text = fmt.Appendf(text, "data: %s\n\n", body)
		}
	}
	return text
}
