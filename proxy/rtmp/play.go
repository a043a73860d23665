package rtmp

import (
	"srsx/proxy/edge"
	"srsx/proxy/rtmp/wire"
)

// Chunks is the [edge.Format] for RTMP players on one message stream.
type Chunks struct{ Stream uint32 }

// Append implements [edge.Format].
func (c Chunks) Append(b []byte, m edge.Message) []byte {
	out := messageOf(m, c.Stream)
	return out.AppendChunks(b, wire.LargeChunkSize)
}

// messageOf returns media as a message for a player's message stream.
func messageOf(m edge.Message, stream uint32) wire.Message {
	out := wire.Message{Type: m.Type, CSID: wire.CSIDStatus, StreamID: stream, Timestamp: m.Timestamp, Body: m.Data}
	switch m.Type {
	case wire.TypeAudio:
		out.CSID = wire.CSIDAudio
	case wire.TypeVideo:
		out.CSID = wire.CSIDVideo
	}
	return out
}

// PlayResponse returns the messages that precede a player's media (RTMP 1.0 section 7.2.2.1).
func PlayResponse(play wire.Command) []*wire.Message {
	return []*wire.Message{
		wire.Event(wire.EventStreamBegin, play.StreamID),
		play.Status("status", "NetStream.Play.Reset", "playing and resetting the stream"),
		play.Status("status", "NetStream.Play.Start", "playing the stream"),
	}
}
