package operator

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cluster/transport/pki"
	clusterport "srsx/cluster/transport/port"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
)

const (
	caFile    = "srsx-ca.pem"
	caKeyFile = "srsx-ca-key.pem"
	anyNode   = "*"

	caDays   = 5 * 365
	certDays = 365
	maxDays  = 100 * 365
)

func (b builder) tlsCommand() *cli.Command {
	days := func(value int) cli.Flag {
		return &cli.IntFlag{Name: "days", Value: value, Usage: "validity in days"}
	}
	out := &cli.StringFlag{Name: "out", Value: ".", Usage: "folder for the two files"}
	return &cli.Command{Name: "tls", Usage: "create certificates for TLS between peers (not for HTTPS)", Subcommands: []*cli.Command{
		{Name: "ca", Usage: "create the certificate authority (CA) of a cluster", Subcommands: []*cli.Command{{
			Name: "create", Usage: "create a CA: " + caFile + " for every peer, " + caKeyFile + " to keep private",
			Flags: []cli.Flag{
				&cli.StringFlag{Name: "name", Value: "srsx CA", Usage: "common name of the CA"}, days(caDays), out,
			},
			Action: createAction(createCA),
		}}},
		{Name: "cert", Usage: "create the certificates of peers", Subcommands: []*cli.Command{{
			Name: "create", Usage: "create the certificate of a peer: NODE.pem and NODE-key.pem",
			Flags: []cli.Flag{
				&cli.StringFlag{Name: "ca", Value: caFile, Usage: "certificate of the CA"},
				&cli.StringFlag{Name: "key", Value: caKeyFile, Usage: "key of the CA"},
				&cli.StringFlag{Name: "node", Usage: "name of the peer, as in its -node; '*' fits any name without a dot"},
				&cli.StringFlag{Name: "cluster", Value: "srsx", Usage: "-cluster-name of the peer"},
				&cli.StringSliceFlag{Name: "san", Usage: "additional DNS name under .srsx, such as a second NODE.CLUSTER.srsx"},
				days(certDays), out,
			},
			Action: createAction(createCertificate),
		}}},
		b.listFiles("certificates", certificateLayout(), describeCertificates),
		{Name: "inspect", Usage: "list the certificates in a file", ArgsUsage: "FILE", Action: b.inspectCertificates},
	}}
}

// createAction adds the checks that both create commands need.
func createAction(do cli.ActionFunc) cli.ActionFunc {
	return command.WithArgs(func(c *cli.Context) error {
		if n := c.Int("days"); n < 1 || n > maxDays {
			return command.UsageErrorf("-days %d is not a number from 1 to %d", n, maxDays)
		}
		return do(c)
	})
}

func createCA(c *cli.Context) error {
	name := c.String("name")
	if strings.TrimSpace(name) == "" {
		return command.UsageErrorf("-name is empty")
	}
	issued, err := pki.NewCA(name, time.Now(), c.Int("days"))
	if err != nil {
		return err
	}
	return writeCertificate(c, issued, caFile, caKeyFile, "CA "+name)
}

func createCertificate(c *cli.Context) error {
	node := c.String("node")
	cluster := c.String("cluster")
	switch {
	case node == "":
		return command.UsageErrorf("tls cert create needs -node NODE")
	case node != anyNode && config.CheckName(node) != nil:
		return command.UsageErrorf("-node: %v", config.CheckName(node))
	case cluster == "" || config.CheckName(cluster) != nil:
		return command.UsageErrorf("-cluster: %q is not a name of letters, digits, dot, dash and underscore", cluster)
	}
	ca, err := pki.ReadCA(c.String("ca"), c.String("key"))
	if err != nil {
		return err
	}
	names := append([]string{clusterport.CertificateName(node, cluster)}, c.StringSlice("san")...)
	issued, err := ca.Issue(names, time.Now(), c.Int("days"))
	if err != nil {
		return err
	}
	file := node
	if node == anyNode {
		file = "any"
	}
	return writeCertificate(c, issued, file+".pem", file+"-key.pem", strings.Join(names, " "))
}

func writeCertificate(c *cli.Context, issued pki.Issued, certFile, keyFile, subject string) error {
	folder := c.String("out")
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		return fmt.Errorf("-out: %q is not a folder", folder)
	}
	certFile = filepath.Join(folder, certFile)
	keyFile = filepath.Join(folder, keyFile)
	if err := issued.Write(certFile, keyFile); err != nil {
		return err
	}
	text := fmt.Sprintf("wrote %s and %s: %s until %s\n", certFile, keyFile, subject, issued.Cert.NotAfter.UTC().Format(time.DateOnly))
	return command.Print(c, text, row{"cert_file": certFile, "key_file": keyFile, "name": subject, "until": issued.Cert.NotAfter.UTC()})
}

func (b builder) inspectCertificates(c *cli.Context) error {
	if c.NArg() != 1 {
		return command.UsageErrorf("tls inspect needs FILE")
	}

	rows, err := describeCertificates(c.Args().First())
	if err != nil {
		return err
	}

	return b.printFromFiles(c, "certificates", certificateLayout(), rows)
}

func describeCertificates(path string) ([]row, error) {
	certs, err := pki.ReadCertificates(path)
	if err != nil {
		return nil, err
	}

	var rows []row
	for _, cert := range certs {
		sum := sha256.Sum256(cert.Raw)
		kind := "peer"
		names := strings.Join(cert.DNSNames, " ")
		if cert.IsCA {
			kind = "CA"
			names = cert.Subject.CommonName
		}
		rows = append(rows, row{
			"kind": kind, "name": names, "issuer": cert.Issuer.CommonName,
			"from": cert.NotBefore.UTC().Format(time.DateOnly), "until": cert.NotAfter.UTC().Format(time.DateOnly),
			"sha256": hex.EncodeToString(sum[:])[:16],
		})
	}

	return rows, nil
}

func certificateLayout() layout {
	return layout{
		[]string{"kind", "name", "issuer", "from", "until", "sha256"},
		[]column{field("kind"), field("name"), field("issuer"), field("from"), field("until"), optional(field("sha256"))},
	}
}
