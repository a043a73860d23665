package bench

import "srsx/test/loadtest"

// onLinux returns the parts that need Linux: partitions and relay comparisons.
func onLinux() []part {
	return []part{
		{"partition", unpublished, partition},
		{"udp", inDatagrams, udpRelay},
		{"publish", inRelays, overTCP(overRTMP, "RTMP publish", liveRows(loadtest.Publish), srsEdge)},
		{"play", inRelays, overTCP(overRTMP, "RTMP play", liveRows(loadtest.Play))},
		{"flv", inRelays, overTCP(overFLV, "HTTP-FLV", liveRows(loadtest.FLV))},
		{"hls", inHLS, overTCP(overHLS, "HLS", hlsRows())},
		{"cache", inHLS, overTCP(fromCache, "HLS from a cache", cachedRows())},
		{"connections", inSessions, connections},
		{"fan", inEdge, fanOut},
		{"whep", inWebRTC, whepToMany},
		{"channels", inChannels, channels},
		{"tls-publish", inTLS, tlsLive(loadtest.Publish)},
		{"tls-play", inTLS, tlsLive(loadtest.Play)},
		{"tls-flv", inTLS, tlsLive(loadtest.FLV)},
		{"tls-fan", inTLS, tlsFan},
		{"tls-cache", inHLS, tlsCache},
		{"tls-memory", inTLS, tlsMemory},
		{"tls-handshake", inTLS, tlsHandshakes},
		{"tls-crowd", unpublished, tlsCrowd},
		{"http2", inHTTP2, http2Costs},
	}
}

// tcpRelays are the columns of a table beside srsx.
func tcpRelays(of protocol) []string {
	if of == fromCache {
		return []string{nginx}
	}
	all := []string{nginx, haproxy, roleTCPSplice, roleTCPPool, srsProxy}
	if of == overRTMP {
		all = append(all, nginxRTMP)
	}
	return all
}
