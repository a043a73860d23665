package srs

import "srsx/proxy/origin/kind"

// settingFor names what srs.conf needs for a format. The srs.conf that SRS ships has only FLV.
func settingFor(format kind.Format) string {
	switch format {
	case kind.FLV:
		return "srs.conf needs http_remux { enabled on; mount [vhost]/[app]/[stream].flv; }"
	case kind.HLS:
		return "srs.conf needs hls { enabled on; } with hls_path at the dir of http_server, and the stream needs regular key frames"
	case kind.TS:
		return "srs.conf needs http_remux { enabled on; mount [vhost]/[app]/[stream].ts; }, or .flv in the default vhost"
	case kind.WebRTC:
		return "srs.conf needs rtc { enabled on; rtmp_to_rtc on; }, unless its on_play hook or the offer's codecs are the cause"
	default:
		return ""
	}
}
