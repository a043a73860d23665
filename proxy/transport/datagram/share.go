package datagram

import (
	"iter"
)

// Fallback receives a datagram that belongs to no flow of this process, and reports whether it
// forwarded the datagram. It must not block or keep b.
type Fallback func(b []byte, from Path) bool

// SetFallback sets the function that Unknown calls.
func (s *Socket) SetFallback(fallback Fallback) {
	s.serving.Lock()
	defer s.serving.Unlock()
	s.fallback = fallback
}

// Unknown offers a datagram to the fallback, and reports whether it was forwarded. Only the
// socket's handler may call it.
func (s *Socket) Unknown(b []byte, from Path) bool {
	return s.fallback != nil && s.fallback(b, from)
}

// Started is closed once Start has succeeded.
func (s *Socket) Started() <-chan struct{} { return s.started }

// Inject passes datagrams to the handler of a started socket, as if the socket had read them.
// For these datagrams, Unknown uses the given fallback.
func (s *Socket) Inject(datagrams iter.Seq2[[]byte, Path], out *Sender, fallback Fallback) {
	s.serving.Lock()
	defer s.serving.Unlock()
	previous := s.fallback
	s.fallback = fallback
	for b, from := range datagrams {
		s.handler.call(b, from, out)
	}
	s.fallback = previous
	out.Flush()
}
