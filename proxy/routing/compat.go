package routing

import (
	"srsx/proxy/sessions"
)

// SessionInfo is [sessions.Info].
type SessionInfo = sessions.Info
