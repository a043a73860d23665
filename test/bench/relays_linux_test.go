package bench

// onLinux returns the parts that need Linux: partitions and relay comparisons.
func onLinux() []part {
	return []part{
		{"partition", unpublished, partition},
		{"udp", inDatagrams, udpRelay},
		{"live", inRelays, liveRelays},
		{"throughput", unpublished, throughput},
		{"srs-proxy", unpublished, besideSRSProxy},
		{"hls", inHLS, overTCP(overHLS, "HLS", hlsRows())},
		{"cache", inHLS, overTCP(fromCache, "HLS from a cache", cachedRows())},
		{"connections", inSessions, connections},
		{"fan", inEdge, fanOut},
		{"join", unpublished, fanJoins},
		{"whep", inWebRTC, whepToMany},
		{"channels", inChannels, channels},
		{"tls-live", inTLS, tlsLive},
		{"tls-fan", inTLS, tlsFan},
		{"tls-cache", inHLS, tlsCache},
		{"tls-memory", unpublished, tlsMemory},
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
	return []string{nginx, haproxy, roleTCPSplice}
}
