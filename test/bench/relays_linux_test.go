package bench

import "srsx/test/loadtest"

// onLinux returns the parts that need Linux: partitions and relay comparisons.
func onLinux() []part {
	return []part{
		{"partition", partition},
		{"udp", udpRelay},
		{"publish", overTCP(overRTMP, "RTMP publish", liveRows(loadtest.Publish), srsEdge)},
		{"play", overTCP(overRTMP, "RTMP play", liveRows(loadtest.Play))},
		{"flv", overTCP(overFLV, "HTTP-FLV", liveRows(loadtest.FLV))},
		{"hls", overTCP(overHLS, "HLS", hlsRows())},
		{"cache", overTCP(fromCache, "HLS from a cache", cachedRows())},
		{"connections", connections},
		{"fan", fanOut},
		{"channels", channels},
		{"tls-publish", tlsLive(loadtest.Publish)},
		{"tls-play", tlsLive(loadtest.Play)},
		{"tls-flv", tlsLive(loadtest.FLV)},
		{"tls-fan", tlsFan},
		{"tls-cache", tlsCache},
		{"tls-memory", tlsMemory},
		{"tls-handshake", tlsHandshakes},
		{"tls-crowd", tlsCrowd},
		{"http2", http2Costs},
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
