package rtmp

import (
	"encoding/binary"
	"slices"

	"srsx/proxy/transport/rtmpwire"
)

// streamTable translates message stream IDs. They can differ, because this peer assigns the client's
// first IDs before it knows the origin.
type streamTable struct {
	assigned uint32 // the last ID that this peer assigned
	differs  bool   // some stream has had two IDs; until then a frame needs no lookup

	toOrigin ids
	toClient ids
	creating transactions // createStream commands
}

// ids maps one side's stream IDs to the other's. It usually has one entry, so a slice is smallest.
type ids []idPair

type idPair struct{ id, other uint32 }

// find returns id itself if it is unknown.
func (t ids) find(id uint32) (other uint32, known bool) {
	for _, p := range t {
		if p.id == id {
			return p.other, true
		}
	}
	return id, false
}

func (t ids) without(id uint32) ids {
	return slices.DeleteFunc(t, func(p idPair) bool { return p.id == id })
}

// maxStreams bounds the open streams of a client.
const maxStreams = 64

func newStreamTable(client, origin, assigned uint32) streamTable {
	return streamTable{assigned: assigned, differs: client != origin, toOrigin: ids{{client, origin}}, toClient: ids{{origin, client}}}
}

func (s *streamTable) atOrigin(client uint32) uint32 { return s.translate(s.toOrigin, client) }

func (s *streamTable) atClient(origin uint32) uint32 { return s.translate(s.toClient, origin) }

func (s *streamTable) translate(t ids, id uint32) uint32 {
	if s.differs {
		id, _ = t.find(id)
	}
	return id
}

// create records a createStream on its way to the origin.
func (s *streamTable) create(transaction float64) error {
	if len(s.creating)+len(s.toOrigin) >= maxStreams {
		return errStreams
	}
	s.creating = append(s.creating, transaction)
	return nil
}

// created returns the client's ID for a new stream; ok is false if the transaction was not a
// createStream. If the origin reuses an ID, so does the client.
func (s *streamTable) created(transaction float64, origin uint32) (client uint32, ok bool) {
	if !s.creating.remove(transaction) {
		return 0, false
	}
	client, known := s.toClient.find(origin)
	now, live := s.toOrigin.find(client)
	isReused := live && now != origin
	if !known || isReused {
		client = s.free(origin)
	}
	if len(s.toClient) >= maxStreams {
		s.toClient = slices.DeleteFunc(s.toClient, func(p idPair) bool { return !slices.Contains(s.toOrigin, idPair{p.other, p.id}) })
	}
	s.differs = s.differs || client != origin
	s.toOrigin = append(s.toOrigin.without(client), idPair{client, origin})
	s.toClient = append(s.toClient.without(origin), idPair{origin, client})
	return client, true
}

// free returns the first unused client ID from id on.
func (s *streamTable) free(id uint32) uint32 {
	for id = max(id, s.assigned+1); ; id++ {
		if _, taken := s.toOrigin.find(id); !taken {
			return id
		}
	}
}

// failed forgets a createStream that the origin refused.
func (s *streamTable) failed(transaction float64) {
	s.creating.remove(transaction)
}

// remove keeps the reverse mapping, since the origin may still send on the stream.
func (s *streamTable) remove(client uint32) {
	s.toOrigin = s.toOrigin.without(client)
}

// translateEvent translates the stream ID of a user control event (RTMP 1.0 section 7.1.7).
func translateEvent(m *rtmpwire.Message, translate func(uint32) uint32) {
	const head = 2 // bytes of the event's type
	if len(m.Body) >= head+4 && binary.BigEndian.Uint16(m.Body) <= rtmpwire.EventLastOfStream {
		id := m.Body[head : head+4]
		binary.BigEndian.PutUint32(id, translate(binary.BigEndian.Uint32(id)))
	}
}
