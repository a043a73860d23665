package address

import (
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/kind"
)

// Book chooses the addresses that work at a peer.
type Book struct {
	Balancer  lb.Balancer
	ProfileOf func(lb.Origin) kind.Profile
	Edge      bool // the peer makes HTTP-FLV and RTSP from an origin's RTMP
}

// Lasting returns the addresses to hand out. They are used later, when the stream may be at another origin.
func (b Book) Lasting(r Request) []Address {
	placement, origin, _ := b.Balancer.Lookup(r.Stream)
	isLive := placement.Publishing && !r.Publish

	return slices.DeleteFunc(b.servedBy(b.origins(), r), func(a Address) bool {
		return a.Partial || (isLive && !b.serves(origin, a))
	})
}

// AtEdge returns the addresses that work at an edge. They do not show whether the stream is live.
func (b Book) AtEdge(r Request) []Address {
	edge := Book{Balancer: b.Balancer, ProfileOf: b.ProfileOf, Edge: true}

	return edge.servedBy(b.origins(), r)
}

func (b Book) origins() (origins []lb.Origin) {
	for _, o := range b.Balancer.Origins() {
		origins = append(origins, o.Origin)
	}
	return origins
}

// servedBy returns the addresses that one of the origins serves. Without origins, it returns all.
func (b Book) servedBy(origins []lb.Origin, r Request) []Address {
	if len(origins) == 0 {
		return Of(r)
	}

	needsFolder := slices.ContainsFunc(origins, func(o lb.Origin) bool { return b.isFileName(o, r.Stream.Name) })

	served := []Address{}
	for _, a := range Of(r) {
		if !slices.ContainsFunc(origins, func(o lb.Origin) bool { return b.serves(o, a) }) {
			continue
		}
		if a.Kind == HLS && needsFolder {
			a.Rest = strings.Replace(a.Rest, ".m3u8", "/index.m3u8", 1)
		}
		a.Partial = a.Kind == FLV && slices.ContainsFunc(origins, b.lacksFLV)
		served = append(served, a)
	}
	return served
}

// isFileName reports whether an origin may take /live/NAME.m3u8 for a file in the folder of the path "live".
func (b Book) isFileName(o lb.Origin, name string) bool {
	if files := b.ProfileOf(o).FolderFiles; files != nil {
		return files.Has(name + ".m3u8")
	}
	return name == "index" && !b.isSRS(o)
}

func (b Book) serves(o lb.Origin, a Address) bool {
	if a.Kind == FLV && b.lacksFLV(o) {
		return false
	}
	if a.Kind == RTSP && !a.isConverted && b.isSRS(o) { // its port only plays
		return false
	}
	return len(o.Endpoints.Of(b.upstreamOf(a))) > 0
}

func (b Book) lacksFLV(o lb.Origin) bool { return !b.Edge && b.ProfileOf(o).NoFLV }

// upstreamOf returns the protocol by which the peer reaches the origin for an address.
func (b Book) upstreamOf(a Address) lb.Protocol {
	if a.isConverted && b.Edge {
		return lb.RTMP
	}
	listener, _ := lb.ParseProtocol(a.Listener)
	if listener == lb.API {
		return lb.RTC
	}

	return listener
}
