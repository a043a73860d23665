package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/urfave/cli/v2"

	clusterport "srsx/cluster/port"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/proxy/certs"
)

// Command returns the command "srsx agent".
func Command(p command.Process) *cli.Command {
	file := &cli.StringFlag{Name: "config", Usage: "configuration file (YAML)"}
	return &cli.Command{
		Name: "agent", Usage: "run a peer", Description: config.EnvironmentHelp(),
		Flags: append([]cli.Flag{file}, config.Flags(config.Settings[config.Config]())...),
		Action: command.WithArgs(func(args *cli.Context) error {
			source := config.Source{Flags: config.GivenFlags(args), Env: p.Env, File: args.String("config")}
			c, err := source.Load()
			if err != nil {
				return err
			}
			if !c.Check {
				return newAgent(p, source, c).run(args.Context)
			}
			if err = errors.Join(checkCertificates(c), checkClusterCertificates(c)); err != nil {
				return err
			}
			_, err = fmt.Fprintln(p.Stdout, "configuration is valid")
			return err
		}),
	}
}

func checkCertificates(c *config.Config) error {
	if _, err := certs.Open(c.CertificateFiles(), nil, slog.New(slog.DiscardHandler)); err != nil {
		return fmt.Errorf("-cert: %w", err)
	}
	return nil
}

// checkClusterCertificates verifies this peer's certificate as the other peers would.
func checkClusterCertificates(c *config.Config) error {
	if !c.Clustered() || c.TLSCert == "" {
		return nil
	}
	certificates, err := clusterport.LoadCertificates(c.ClusterCertificates(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	name, _, err := nodeName(filepath.Join(c.DataDir, nodeNameFile), c.Node)
	if err != nil {
		return err
	}
	return certificates.Check(name, c.ClusterName)
}
