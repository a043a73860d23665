package agent

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"srsx/cluster/node"
	"srsx/cmd/srsx/agent/datadir"
	"srsx/cmd/srsx/agent/identity"
	"srsx/cmd/srsx/backend"
	"srsx/proxy/http/hls"
)

// openDataDir locks the data directory, or inherits the predecessor's lock.
func (a *agent) openDataDir(ctx context.Context) error {
	lock := a.ports.Lock()
	place, err := datadir.Find(a.config, a.process.Env, lock)
	if err != nil {
		return fmt.Errorf("-data-dir: %w", err)
	}

	a.config.DataDir = place.Path
	if lock != nil {
		a.dir, err = node.InheritDataDir(place.Path, lock)
	} else {
		a.dir, err = node.OpenDataDir(place.Path)
	}

	if errors.Is(err, node.ErrLocked) {
		return fmt.Errorf("-data-dir: %w; a second peer needs its own ports, and its own -node or -data-dir", err)
	}
	if err != nil {
		return fmt.Errorf("-data-dir: %w", err)
	}

	if !a.config.IsSet("data-dir") {
		a.log.InfoContext(ctx, "data directory", "path", place.Path)
	}

	if err := place.Link(); err != nil {
		a.log.WarnContext(ctx, "a start from another folder will not find this peer's keys", "err", err, "next", "set -data-dir "+place.Path)
	}

	return nil
}

// loadIdentity determines the peer's name, address, signing key and certificates.
func (a *agent) loadIdentity(ctx context.Context) (err error) {
	a.node, err = identity.SaveName(a.dir.Path(identity.NameFile), a.config.Node)
	if err != nil {
		return err
	}

	a.address, err = a.awaitAddress(ctx)
	if err != nil {
		return err
	}

	a.localKey, err = hls.LoadHintKey(a.dir.Path(identity.HintKeyFile))
	if err != nil {
		return err
	}

	return a.openTLS()
}

// awaitAddress waits for the network, because a host may boot before its switch or its DHCP server.
// It returns backend.ErrStopped if a signal stops the peer meanwhile.
func (a *agent) awaitAddress(ctx context.Context) (string, error) {
	warnings := rate.Sometimes{Interval: time.Minute}

	for {
		address, err := identity.ChooseAddress(ctx, a.config, a.dir, a.log)
		if !errors.Is(err, identity.ErrNoNetwork) {
			return address, err
		}

		warnings.Do(func() {
			a.log.WarnContext(ctx, "waiting for the network", "err", err,
				"next", "check the link and DHCP, or set -advertise to the address at which other peers reach this one")
		})

		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return "", backend.ErrStopped
		case s := <-a.process.Signals:
			if s == syscall.SIGTERM || s == syscall.SIGINT {
				return "", backend.ErrStopped
			}
		}
	}
}
