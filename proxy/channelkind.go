package proxy

// ChannelKind is the [Request.Kind] of a channel's own sessions.
const ChannelKind = "channel"
