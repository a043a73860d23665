package config

import (
	"net"
	"strings"
)

// systemPort is the default port of the system API.
const systemPort = "12025"

// Client is the configuration of the commands that call a peer.
type Client struct {
	Addr       string `flag:"addr" env:"SRSX_ADDR" default:"http://127.0.0.1:12025" as:"address" help:"system API of the peer: host, host:port or URL"`
	Token      string `flag:"token" env:"SRSX_TOKEN" as:"secret" help:"token of the system API, needed from another host"`
	CA         string `flag:"ca" env:"SRSX_CA" help:"CA certificates (PEM) to trust for https (default: the system's)"`
	ServerName string `flag:"server-name" env:"SRSX_SERVER_NAME" help:"name in the peer's certificate, if it differs from -addr"`
}

// LoadClient reads the client settings from the flags and the environment. It reads no files
// other than a secret's.
func (src Source) LoadClient() (Client, error) {
	var c Client
	_, err := fill(&c, src, nil, nil)
	c.Addr = withSystemPort(c.Addr)
	return c, err
}

// withSystemPort adds the default port to a bare host. A URL keeps the port of its scheme, because a
// reverse proxy may listen there.
func withSystemPort(addr string) string {
	host := unbracket(strings.TrimSuffix(addr, "/"))
	if host == "" || checkHost(host) != nil {
		return addr
	}
	return net.JoinHostPort(host, systemPort)
}
