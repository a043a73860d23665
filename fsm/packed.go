package fsm

import (
	"slices"
	"strings"
)

// The formats of all releases have a field for the endpoints of the first five protocols. Those of a later protocol
// are stored and sent as a label, such as "srsx:rtsp=10.0.0.5:8554". A peer that does not know the protocol keeps
// that label in its log and its snapshots. So a new protocol needs no new format, and an operator can go back.
const fixedProtocols = RTC + 1

func (p Protocol) packedPrefix() string { return "srsx:" + p.String() + "=" }

// Packed returns the origin in the form that every release can keep.
func (o Origin) Packed() Origin {
	for p := fixedProtocols; p < ProtocolCount; p++ {
		if list := o.Endpoints.Of(p); len(list) > 0 {
			o.Labels = append(slices.Clip(o.Labels), p.packedPrefix()+strings.Join(list, ","))
			o.Endpoints = o.Endpoints.With(p, nil)
		}
	}

	return o
}

// Unpacked is the inverse of [Origin.Packed]. The label of an unknown protocol stays a label.
func (o Origin) Unpacked() Origin {
	for p := fixedProtocols; p < ProtocolCount; p++ {
		var others []string
		for _, label := range o.Labels {
			if list, isPacked := strings.CutPrefix(label, p.packedPrefix()); isPacked {
				o.Endpoints = o.Endpoints.With(p, strings.Split(list, ","))
			} else {
				others = append(others, label)
			}
		}

		o.Labels = others
	}

	return o
}
