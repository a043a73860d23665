//go:build full

package bench

// onLinux returns the parts that need Linux: partitions and relay comparisons.
func onLinux() []part {
	return []part{
		{"partition", unpublished, partition},
		{"udp", inDatagrams, udpRelay},
		{"programs", inRelays, realPrograms},
		{"live", inRelays, liveRelays},
		{"throughput", unpublished, throughput},
		{"srs-proxy", unpublished, besideSRSProxy},
		{"hls", inHLS, hlsAtProxy},
		{"cache", inHLS, hlsAtEdge},
		{"connections", inSessions, connections},
		{"fan", inEdge, fanOut},
		{"join", unpublished, fanJoins},
		{"whep", inWebRTC, whepAtEdge},
		{"whip", inWHIP, whipAtPeer},
		{"rtsp", inRTSP, rtspPlayers},
		{"channels", inChannels, channels},
		{"cameras", inChannels, cameras},
		{"tls-live", inTLS, tlsLive},
		{"tls-fan", inTLS, tlsFan},
		{"tls-memory", unpublished, tlsMemory},
		{"tls-handshake", inTLS, tlsHandshakes},
		{"tls-crowd", unpublished, tlsCrowd},
		{"http2", inHTTP2, http2Costs},
	}
}
