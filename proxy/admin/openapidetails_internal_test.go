package admin

// routeDetails has what only the author of a client needs, by the operation's id.
// openapi.json adds it to the route's text in docs/reference/api.md.
var routeDetails = map[string]string{
	"createKey":        "An unknown field is an error. Each call creates another key.",
	"diffConfig":       "`base` is optional.",
	"explainPlacement": "`do` is the next step for you.",
	"followEvents":     "It ends if the caller's token is removed.",
	"forgetPlacement":  "The next client places the stream again, as does a player that is following a move.",
	"getDebugBundle":   "Its CPU profile lasts `?seconds=`, 5 by default.",
	"getOrigin": "Only this route fills in `found`. `down_code` may be `tls` or `silent_port`. " +
		"For a name with several addresses, it returns the first origin, with the `replicas` and the streams of all.",
	"getVersions":     "`-api` and `-http` serve it too.",
	"inspectStream":   "Unknown figures are left out.",
	"kickSession":     "With `?peer=`, only that peer is asked.",
	"listCuts":        "`pending` counts the clients that are still there, or have had no media since they left.",
	"listKeys":        "`?note=` must match the whole note, and must not be empty. Other empty or unknown filters are ignored, with a warning.",
	"movePlacement":   "It warns if clients must reconnect, or if the move is not finished.",
	"openUnusedLocks": "A lock is needless if it has no keys, and a rule asks for a key anyway.",
	"planDrain":       "The plan cannot know whether an origin's hooks will refuse a player.",
	"reload":          "An invalid file gets 400.",
	"runDoctor": "While there is no origin, `heartbeat` has a section for srs.conf. " +
		"A finding's `code` may be `clients`, `streams`, `new_streams`, `no_quorum`, `origins`, `origin`, `port_closed`, `versions` or `setup`.",
}

// parameterTexts describes each parameter of a path or a query, by its name.
var parameterTexts = map[string]string{
	"app":            "The app of the stream, such as `live`.",
	"client":         "The IP address of the viewer.",
	"consistent":     "Reads what the leader has, and not this peer's copy.",
	"count":          "The most entries to return.",
	"degraded":       "With `true`, a peer that serves only the running streams counts as ready too.",
	"fingerprint":    "The fingerprint of a key in the keyring.",
	"foreign":        "With `true`, accepts a snapshot from another fleet.",
	"strict":         "With `false`, a peer that has not confirmed the revocation causes only a warning, and not status 503.",
	"https":          "The viewer uses HTTPS.",
	"id":             "The ID of what the path names. For an origin, its name works too.",
	"max_moves":      "The most streams to move, up to 10,000. The default, 0, moves as many as needed.",
	"name":           "The name of what the path names. For a stream, that is the part after its app.",
	"note":           "Only the keys with exactly this note.",
	"origin":         "The ID or name of an origin. A list then has only its streams, and a hook comes from it.",
	"peer":           "The name of the only peer to ask.",
	"prefix":         "Only the streams that start with this text.",
	"protocol":       "`rtmp`, `http`, `api`, `srt`, `rtc` or `rtsp`. The default is `rtmp`.",
	"recent":         "Sends up to 400 past events first.",
	"seconds":        "The length of the CPU profile, up to 60. The default is 5.",
	"shared-address": "The IP address that keepalived takes from this host if the check fails. Only a caller on this host can set it.",
	"start":          "How many entries to skip. The default is 0.",
	"stream":         "Only the entries of this stream.",
	"token":          "The register token.",
	"trouble":        "Only the streams in trouble.",
	"version":        "The number of a version of the shared configuration.",
	"vhost":          "The vhost of the stream, usually `__defaultVhost__`.",
	"within":         "How far to look back, as a duration such as `10m`. The default is `1h`.",
}
