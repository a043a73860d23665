package rtctest

import (
	"errors"
	"sync"

	"github.com/pion/rtp"
)

// hub forwards packets from publishers to players.
type hub struct {
	mu    sync.Mutex
	rooms map[string]*room // guarded by mu; by app/stream
}

type room struct {
	publisher *session
	players   map[*session]struct{}
}

// An engine's session state implements viewer and source.
type (
	viewer interface {
		deliver(kind string, p *rtp.Packet)
	}
	source interface{ askForKeyFrame() }
)

var errBusy = errors.New("stream busy")

func (h *hub) join(s *session) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.rooms[s.stream]
	if r == nil {
		r = &room{players: make(map[*session]struct{})}
		h.rooms[s.stream] = r
	}
	if !s.publish {
		r.players[s] = struct{}{}
		return nil
	}
	if r.publisher != nil {
		return errBusy
	}
	r.publisher = s
	return nil
}

// begin sets the engine's state under the lock, because media may already be flowing.
func (h *hub) begin(s *session, state any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.state = state
}

func (h *hub) leave(s *session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.rooms[s.stream]
	if r == nil {
		return
	}
	delete(r.players, s)
	if r.publisher == s {
		r.publisher = nil
	}
}

// broadcast sends a publisher's packet to its players, which may modify it.
func (h *hub) broadcast(s *session, kind string, p *rtp.Packet) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.rooms[s.stream]; r != nil && r.publisher == s {
		for player := range r.players {
			if v, ok := player.state.(viewer); ok {
				v.deliver(kind, p)
			}
		}
	}
}

// wantKeyFrame forwards a player's key frame request to the publisher.
func (h *hub) wantKeyFrame(s *session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.rooms[s.stream]; r != nil && r.publisher != nil {
		if p, ok := r.publisher.state.(source); ok {
			p.askForKeyFrame()
		}
	}
}
