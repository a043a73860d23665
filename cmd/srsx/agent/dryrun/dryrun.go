// Package dryrun implements srsx agent -check.
package dryrun

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"srsx/cluster/itemfile"
	"srsx/cluster/node"
	clusterpeer "srsx/cluster/peer"
	clusterport "srsx/cluster/transport/port"
	"srsx/cmd/srsx/agent/datadir"
	"srsx/cmd/srsx/agent/identity"
	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/otlp"
	"srsx/proxy/http/hls"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/transport/certs"
)

// Check finds what a start on this host would refuse. It leaves no file
// and calls no other host. The peer may be running, so a port or directory in use is no error.
func Check(ctx context.Context, stderr io.Writer, c *config.Config, env config.Env) error {
	for _, warning := range c.Warnings {
		_, _ = fmt.Fprintln(stderr, "srsx: warning:", warning)
	}

	for _, o := range c.Origins {
		if o.LacksPorts() {
			_, _ = fmt.Fprintf(stderr, "srsx: note: origin %q: %s; for a static origin, %s\n", o.ID, config.NoPorts, config.AddPorts)
		}
	}

	dataErr := checkDataDir(c, env) // first, because it sets c.DataDir
	host, _ := os.Hostname()
	errs := []error{
		checkBindable(ctx, c), dataErr, checkCertificates(c), checkClusterCertificates(c),
		c.CheckStaticOrigins(c.Node, c.Advertise, host), checkTraces(ctx, env),
	}

	warnings, fileErrs := c.ExamineChannelFiles()
	for _, warning := range warnings {
		_, _ = fmt.Fprintln(stderr, "srsx: warning:", warning)
	}

	errs = append(errs, fileErrs...)
	for i, err := range errs {
		errs[i] = c.Locate(err)
	}

	return errors.Join(errs...)
}

// checkBindable asks the kernel about each listener's address.
func checkBindable(ctx context.Context, c *config.Config) error {
	for _, s := range c.Sockets() {
		switch err := hostnet.MayBind(ctx, s.Addr); {
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			return fmt.Errorf("%s: %s is not an address of this host; give one that is, or only the port", s.Setting, s.Addr.Addr())
		case errors.Is(err, fs.ErrPermission):
			return fmt.Errorf("%s: port %d needs root or CAP_NET_BIND_SERVICE: %w", s.Setting, s.Addr.Port(), err)
		case err != nil:
			return fmt.Errorf("%s: %w", s.Setting, err)
		}
	}
	return nil
}

func checkDataDir(c *config.Config, env config.Env) error {
	// The default depends on the user, and the service may run as another. So a default that is in doubt is no error.
	place, err := datadir.Find(c, env, nil)
	if err != nil && !c.IsSet("data-dir") {
		return nil
	}

	c.DataDir = place.Path
	err = checkDataFiles(c)
	if err == nil && c.IsSet("data-dir") {
		err = checkWritable(c.DataDir)
	}

	if err != nil {
		return fmt.Errorf("-data-dir: %w", err)
	}
	return nil
}

func checkDataFiles(c *config.Config) error {
	dir, err := node.InspectDataDir(c.DataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	_, _, err = identity.Name(dir.Path(identity.NameFile), c.Node)
	if _, missing := os.Stat(dir.Path(identity.HintKeyFile)); err == nil && missing == nil {
		_, err = hls.LoadHintKey(dir.Path(identity.HintKeyFile))
	}

	if err == nil {
		disk := itemfile.NewDisk(dir.Path(identity.ItemsFile))
		defer disk.Close()
		err = disk.Preload()
	}

	if err == nil && c.Clustered() {
		err = clusterpeer.CheckDir(dir)
	}
	return err
}

// checkWritable creates and removes a file in dir, or in its nearest parent that exists.
func checkWritable(dir string) error {
	if dir == "" {
		return errors.New("is empty; want a directory")
	}

	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) && filepath.Dir(dir) != dir {
		return checkWritable(filepath.Dir(dir))
	}

	probe, err := os.CreateTemp(dir, ".srsx-check-")
	if err != nil {
		return fmt.Errorf("cannot write in %s: %w", dir, errors.Unwrap(err))
	}

	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

func checkTraces(ctx context.Context, env config.Env) error {
	traces, err := otlp.Open(ctx, "", env)
	if traces == nil {
		return err
	}

	return traces.Close(ctx)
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

	name, _, err := identity.Name(filepath.Join(c.DataDir, identity.NameFile), c.Node)
	if err != nil {
		return err
	}

	return certificates.Check(name, c.ClusterName)
}
