// Package socket has moved to netloop.
package socket

import "srsx/proxy/netloop"

// Processors is [netloop.Processors].
func Processors() int { return netloop.Processors() }
