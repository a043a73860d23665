package proxy

import "srsx/lb"

// Kind says how a session gets or sends its media. Lists, logs and metrics show its text, and peers exchange it.
// Shared code asks for its traits. A kind that is not in the table has none, so it gets no exception from any check.
type Kind string

// The kinds of clients, and of a peer's own sessions.
const (
	KindRTMP Kind = "rtmp"
	KindFLV  Kind = "flv"
	KindTS   Kind = "ts"
	KindMP3  Kind = "mp3"
	KindAAC  Kind = "aac"
	KindHLS  Kind = "hls" // also DASH, and other files of a stream
	KindWHIP Kind = "whip"
	KindWHEP Kind = "whep"
	KindSRT  Kind = "srt"
	KindRTSP Kind = "rtsp"

	KindPull    Kind = "pull"    // fetches a stream for all viewers of this peer
	KindChannel Kind = "channel" // an input or the output of a channel
)

type kindTraits uint8

const (
	publishes kindTraits = 1 << iota
	plays
	polled
	negotiated
	own
	rare // its metrics start with its first client
)

//nolint:gochecknoglobals // a constant
var kindTable = map[Kind]struct {
	listener lb.Protocol // which also gives the transport
	traits   kindTraits
}{
	KindRTMP: {lb.RTMP, publishes | plays},
	KindFLV:  {lb.HTTP, plays},
	KindTS:   {lb.HTTP, plays},
	KindMP3:  {lb.HTTP, plays | rare},
	KindAAC:  {lb.HTTP, plays | rare},
	KindHLS:  {lb.HTTP, plays | polled},
	KindWHIP: {lb.API, publishes | negotiated},
	KindWHEP: {lb.API, plays | negotiated},
	KindSRT:  {lb.SRT, publishes | plays},
	KindRTSP: {lb.RTSP, publishes | plays},

	KindPull:    {traits: own},
	KindChannel: {traits: own},
}

func (k Kind) has(trait kindTraits) bool { return kindTable[k].traits&trait != 0 }

// Listener returns the port that a client of this kind calls. It means nothing for a peer's own sessions.
func (k Kind) Listener() lb.Protocol { return kindTable[k].listener }

// IsPolled reports whether the client asks for one file after another. Its session has no connection,
// is idle between requests, and outlasts the client. Each request is checked by itself.
func (k Kind) IsPolled() bool { return k.has(polled) }

// IsNegotiated reports whether the session starts with an offer and an answer, and gets its media by WebRTC.
func (k Kind) IsNegotiated() bool { return k.has(negotiated) }

// IsOwn reports whether the peer has opened the session for itself, so that it has no client.
func (k Kind) IsOwn() bool { return k.has(own) }

// CommonKinds returns the kinds whose metrics exist from the start, by [Request.Direction].
func CommonKinds() map[string][]Kind {
	kinds := make(map[string][]Kind)
	for direction, trait := range map[string]kindTraits{"publish": publishes, "play": plays} {
		for k := range kindTable {
			if k.has(trait) && !k.has(rare) {
				kinds[direction] = append(kinds[direction], k)
			}
		}
	}

	return kinds
}
