package channelmedia

import (
	"context"
	"net/netip"
	"syscall"

	"srsx/cmd/srsx/config"
	"srsx/proxy/channel"
)

// SetLimits sets which addresses and files channels may use. Call it before the channels of the same
// configuration are put in force.
func (m *Media) SetLimits(c *config.Config) { m.limits.Store(c) }

// unlimitedKey marks the context of a connection to an address that the peer's own file names.
type unlimitedKey struct{}

func (m *Media) markIfOwn(ctx context.Context, address channel.Address) context.Context {
	return context.WithValue(ctx, unlimitedKey{}, m.limits.Load().IsOwnAddress(address))
}

// checkDial sees each address after DNS and after each redirect.
func (m *Media) checkDial(ctx context.Context, _, address string, _ syscall.RawConn) error {
	if ctx.Value(unlimitedKey{}) == true {
		return nil
	}

	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}

	return m.limits.Load().CheckChannelAddr(to.Addr())
}
