package config

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// The limits of channels follow the rule in allow.go: they bind the shared configuration, and not what
// the peer's own file names.

// Reach is a set of networks that may include all public addresses.
type Reach struct {
	Public   bool
	Networks inet.Networks
}

func parseReach(text string) (any, error) {
	words := splitList(text)
	others := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return word == "public" || word == "none" })
	networks, err := inet.ParseNetworks(others...)
	return Reach{Public: slices.Contains(words, "public"), Networks: networks}, err
}

// isPublic reports whether an address is on the internet, and not at this host.
func isPublic(addr netip.Addr) bool {
	const embedded = 12 // the offset of an IPv4 address in one of NAT64 (RFC 6052, section 2.2)
	if netip.MustParsePrefix("64:ff9b::/96").Contains(addr) {
		addr, _ = netip.AddrFromSlice(addr.AsSlice()[embedded:])
	}
	special, _ := inet.ParseNetworks( // RFC 6890, and the address at which Azure serves each host
		"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "198.18.0.0/15", "240.0.0.0/4", "168.63.129.16", "2001::/32", "2002::/16")
	isAllocated := addr.Is4() || netip.MustParsePrefix("2000::/3").Contains(addr)
	return isAllocated && addr.IsGlobalUnicast() && !addr.IsPrivate() && !special.Contains(addr) && !hostnet.Has(addr)
}

// CheckChannelAddr returns an error unless -channel-allow has an address.
func (c *Config) CheckChannelAddr(addr netip.Addr) error {
	addr = addr.Unmap().WithZone("")
	if c.ChannelAllow.Networks.Contains(addr) || (c.ChannelAllow.Public && isPublic(addr)) {
		return nil
	}
	return fmt.Errorf("%s is not in -channel-allow; add its network to that setting at each peer, and reload", addr)
}

// channelHosts returns the hosts of the channels' addresses.
func (c *Config) channelHosts() (hosts []sharedHost) {
	for i, d := range c.definitions {
		hosts = append(hosts, c.hostsOfChannel(fmt.Sprintf("channels[%d]: ", i), d)...)
	}
	return hosts
}

func (c *Config) hostsOfChannel(prefix string, d control.Definition) (hosts []sharedHost) {
	for n, input := range d.Inputs {
		if host := input.Address.URL().Hostname(); host != "" {
			hosts = append(hosts, sharedHost{fmt.Sprintf("%sinputs[%d]", prefix, n), host, c.CheckChannelAddr})
		}
	}
	for n, output := range d.Outputs {
		hosts = append(hosts, sharedHost{fmt.Sprintf("%soutputs[%d]", prefix, n), output.URL().Hostname(), c.CheckChannelAddr})
	}
	return hosts
}

// isOwnInput reports whether the channels in force come from the peer's file, and one has an input.
// Asking for each input, and not for the whole section, keeps the limits on a shared channel that is
// still stopping.
func (c *Config) isOwnInput(input channel.Input) bool {
	if c.IsShared("channels") {
		return false
	}
	for _, d := range c.definitions {
		if slices.Contains(d.Inputs, input) || slices.Contains(d.Outputs, input.Address) {
			return true
		}
	}
	return false
}

// IsOwnAddress reports whether an input or an output is free of -channel-allow.
func (c *Config) IsOwnAddress(address channel.Address) bool {
	return c.isOwnInput(channel.Input{Address: address})
}

// OpenChannelFile opens the regular file of an input. Unless the peer's own file names it, it must be
// within -channel-dirs, and no symbolic link may lead out of its folder.
func (c *Config) OpenChannelFile(path string) (*os.File, error) {
	file, err := c.openWithinLimits(path)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		_ = file.Close()
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return file, nil
}

func (c *Config) openWithinLimits(path string) (*os.File, error) {
	const flags = os.O_RDONLY | syscall.O_NONBLOCK // a named pipe would wait for its writer
	if c.isOwnInput(channel.Input{File: path}) {
		return os.OpenFile(path, flags, 0)
	}
	folder, rest, err := c.channelFolderOf(path)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, fmt.Errorf("-channel-dirs: %w", err)
	}
	defer root.Close() //nolint:errcheck // it was only read
	file, err := root.OpenFile(rest, flags, 0)
	if err != nil {
		return nil, fmt.Errorf("in %s: %w", folder, err)
	}
	return file, nil
}
