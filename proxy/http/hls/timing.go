package hls

import "time"

// defaultHoldTime is the least life of a session after its last request.
const defaultHoldTime = 30 * time.Second
