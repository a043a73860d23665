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
)

// Run records events until ctx ends. It polls local state for changes of the leader and the peers.
func (s *Server) Run(ctx context.Context) error {
	ticker := lb.NewAlignedTicker(500 * time.Millisecond)
	defer ticker.Stop()
	events, cancel := s.config.Balancer.Events()
	defer func() { cancel() }()
	s.rememberNames()
	var leader string
	var peers map[string]string // nil before the first poll
	for {
		select {
		case <-ctx.Done():
			return nil
		case e, ok := <-events:
			if ok {
				s.timeline.add(s.viewLiveEvent(e))
				continue
			}
			events = nil // we were too slow, or the balancer is closing
		case <-ticker.C:
			s.config.Sessions.Sample(time.Now())
			_, _ = s.undecidedFor()
			oldLeader := leader
			oldPeers := peers
			leader = s.config.Leader()
			peers = s.config.States()
			if leader != oldLeader {
				s.timeline.add(leaderEvent(leader))
			}
			if oldPeers != nil {
				s.timeline.add(peerEvents(oldPeers, peers)...)
			}
			if events == nil {
				cancel()
				events, cancel = s.config.Balancer.Events()
				s.rememberNames()
				s.timeline.dropAll() // the subscribers have missed events too
			}
		}
	}
}

// peerEvents compares two maps of peer states.
func peerEvents(before, now map[string]string) (events []eventView) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if now[name] != before[name] {
			events = append(events, eventView{At: time.Now(), Kind: "peer-" + now[name], Peer: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, known := now[name]; !known && before[name] != "left" {
			events = append(events, eventView{At: time.Now(), Kind: "peer-left", Peer: name, Reason: "not heard of any more"})
		}
	}
	return events
}

func leaderEvent(name string) eventView {
	if name == "" {
		return eventView{At: time.Now(), Kind: "leader-lost", Reason: "no majority, or an election"}
	}
	return eventView{At: time.Now(), Kind: "leader", Peer: name}
}

// CloseEventStreams ends all event streams for a hot restart. Their clients reconnect to the new process.
func (s *Server) CloseEventStreams() {
	s.timeline.closed.Store(true)
	s.timeline.dropAll()
}

// serveEvents sends server-sent events until the client leaves. ?recent adds past events first. A slow
// client is disconnected, since it must read the state again anyway.
func (s *Server) serveEvents(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	recent, live := s.timeline.subscribe()
	defer s.timeline.unsubscribe(live)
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
		if _, err := w.Write(text); err != nil || control.Flush() != nil {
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
