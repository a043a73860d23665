//go:build !linux

package tlsconn

import "crypto/tls"

type kernel struct{}

func (*kernel) prepare(config *tls.Config) (*tls.Config, func(int, tls.ConnectionState) bool) {
	return config, nil
}

func closeWriteInKernel(int) {}
