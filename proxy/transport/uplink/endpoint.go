// Package uplink connects to the TCP endpoints of origins and upstream peers, with TLS where the
// endpoint asks for it.
//
// An endpoint is one of:
//
//	10.0.0.1:1935                        plain
//	proxy.example.com:1935+tls           TLS, verified against its host
//	10.0.0.1:1935+tls=proxy.example.com  TLS, verified against the name that led to this address
//
// The mark is part of the port, and so of the replicated state. Every peer obeys it, whatever its own
// configuration says. Code that does not know it finds an invalid port and
// connects nowhere. A scheme would not do that: "http://tls://host" is a valid URL of the host "tls".
package uplink

import (
	"cmp"
	"net"
	"strings"

	"srsx/lb"
)

const mark = lb.TLSMark

// WithTLS returns the endpoint for TLS at host:port.
func WithTLS(addr string) string { return addr + mark }

// HasTLS reports whether an endpoint asks for TLS.
func HasTLS(endpoint string) bool { return strings.Contains(endpoint, mark) }

// Address returns the host:port at which an endpoint accepts TCP.
func Address(endpoint string) string {
	addr, _, _ := strings.Cut(endpoint, mark)
	return addr
}

// Authority returns the host:port by which a request names an endpoint, as in Host or tcUrl.
func Authority(endpoint string) string {
	if !HasTLS(endpoint) {
		return endpoint
	}

	_, port, _ := net.SplitHostPort(Address(endpoint))
	return net.JoinHostPort(serverName(endpoint), port)
}

// At returns an endpoint at one address of its host name. The certificate must still have the name.
func At(endpoint, ip string) string {
	_, port, _ := net.SplitHostPort(Address(endpoint))
	addr := net.JoinHostPort(ip, port)
	if !HasTLS(endpoint) {
		return addr
	}

	return withName(addr, serverName(endpoint))
}

func withName(addr, name string) string { return WithTLS(addr) + "=" + name }

// serverName returns the name or IP address that the certificate must have.
func serverName(endpoint string) string {
	_, name, _ := strings.Cut(endpoint, mark+"=")
	host, _, _ := net.SplitHostPort(Address(endpoint))

	return cmp.Or(name, host)
}
