package proxytest

import (
	"context"
	"net"
	"syscall"

	"srsx/proxy/inet/fence"
)

// StayOnLoopback keeps the proxy from dialing other hosts, and lets only the names in /etc/hosts
// resolve. It is for TestMain, and [VerifyMain] calls it.
func StayOnLoopback() {
	fence.Close()

	// Even a name server on loopback would pass the query on.
	net.DefaultResolver.PreferGo = true
	net.DefaultResolver.Dial = func(context.Context, string, string) (net.Conn, error) {
		return nil, syscall.ENETUNREACH
	}
}
