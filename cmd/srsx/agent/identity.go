package agent

import (
	"context"
	"fmt"

	"srsx/cluster/node"
	"srsx/cmd/srsx/agent/identity"
	"srsx/proxy/http/hls"
)

// openDataDir locks the data directory, or inherits the predecessor's lock.
func (a *agent) openDataDir() (err error) {
	if lock := a.ports.Lock(); lock != nil {
		a.dir, err = node.InheritDataDir(a.config.DataDir, lock)
	} else {
		a.dir, err = node.OpenDataDir(a.config.DataDir)
	}

	if err != nil {
		return fmt.Errorf("-data-dir: %w", err)
	}
	return nil
}

// loadIdentity determines the peer's name, address, signing key and certificates.
func (a *agent) loadIdentity(ctx context.Context) (err error) {
	a.node, err = identity.SaveName(a.dir.Path(identity.NameFile), a.config.Node)
	if err != nil {
		return err
	}

	a.address, err = identity.ChooseAddress(ctx, a.config, a.dir, a.log)
	if err != nil {
		return err
	}

	a.localKey, err = hls.LoadHintKey(a.dir.Path(identity.HintKeyFile))
	if err != nil {
		return err
	}

	return a.openTLS()
}
