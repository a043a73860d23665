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
