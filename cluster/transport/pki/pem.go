package pki

import (
	"bytes"
	"crypto/tls"
	"fmt"

	"srsx/cluster/textfile"
)

// ReadKeyPair is like [tls.LoadX509KeyPair], for files in any form that [textfile.Read] accepts.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	chain, err := readPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		return pair, fmt.Errorf("the key has a passphrase; remove it with openssl pkey -in %s", keyFile)
	}
	return pair, err
}

// readPEM reads a PEM file. It repairs blocks that are indented, or joined without a line end,
// because encoding/pem skips them silently and so leaves a chain incomplete.
func readPEM(file string) ([]byte, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	var clean []byte
	for line := range bytes.Lines(bytes.ReplaceAll(text, []byte("----------BEGIN"), []byte("-----\n-----BEGIN"))) {
		clean = append(append(clean, bytes.TrimSpace(line)...), '\n')
	}
	return clean, nil
}
