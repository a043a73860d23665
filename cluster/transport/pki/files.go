package pki

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"srsx/cluster/internal/durable"
)

// Write creates PEM files for the certificate and its key, both or neither. Only the owner can read
// the key. Existing files may be in use and are never replaced.
func (i Issued) Write(certFile, keyFile string) error {
	secret, err := x509.MarshalPKCS8PrivateKey(i.Key)
	if err != nil {
		return err
	}
	if err := create(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600); err != nil {
		return err
	}
	if err := create(certFile, certificatePEM(i.Cert), 0o644); err != nil {
		return errors.Join(err, os.Remove(keyFile)) // we just created it
	}
	return nil
}

func create(file string, data []byte, mode fs.FileMode) error {
	err := durable.CreateFile(file, data, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and is not replaced", file)
	}
	return err
}
