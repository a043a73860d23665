package rtmp

import (
	"srsx/proxy/edge"
	"srsx/proxy/transport/rtmpwire"
)

// Chunks is the [edge.Format] for RTMP players on one message stream.
type Chunks struct{ Stream uint32 }

// Append implements [edge.Format].
func (c Chunks) Append(b []byte, m edge.Message) []byte {
	out := messageOf(m, c.Stream)
	return out.AppendChunks(b, rtmpwire.LargeChunkSize)
}

// messageOf returns media as a message for a player's message stream.
func messageOf(m edge.Message, stream uint32) rtmpwire.Message {
	out := rtmpwire.Message{Type: m.Type, CSID: rtmpwire.CSIDStatus, StreamID: stream, Timestamp: m.Timestamp, Body: m.Data}
	switch m.Type {
	case rtmpwire.TypeAudio:
		out.CSID = rtmpwire.CSIDAudio
	case rtmpwire.TypeVideo:
		out.CSID = rtmpwire.CSIDVideo
	}
	return out
}

// PlayResponse returns the messages that precede a player's media (RTMP 1.0 section 7.2.2.1).
func PlayResponse(play rtmpwire.Command) []*rtmpwire.Message {
	return []*rtmpwire.Message{
		rtmpwire.Event(rtmpwire.EventStreamBegin, play.StreamID),
		play.Status("status", "NetStream.Play.Reset", "playing and resetting the stream"),
		play.Status("status", "NetStream.Play.Start", "playing the stream"),
	}
}
