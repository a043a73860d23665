package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"srsx/fsm"
	"srsx/proxy/gate/identify"
	"srsx/proxy/session/viewerid"
)

// validate checks the sections and the combinations of settings, and fills the derived fields.
// It returns the first error. Each error starts with the path of its value; see [Config.Locate].
func (c *Config) validate() error {
	return cmp.Or(c.checkSections(), c.resolveAccess(), c.checkAPIAuth(), c.resolveRegisterAuth(), c.checkOrigins(), c.checkViewerParam(),
		c.checkCombinations(), c.checkCluster(), c.checkSockets(), c.checkAdvertise(), c.resolveRedis(), c.resolveStaticOrigins(),
		c.resolveUpstreamCA(), c.resolveChannels(), c.CheckChannels(), c.resolveLocating())
}

func (c *Config) checkSections() error {
	for i, r := range c.Rules {
		if err := fsm.Rule(r).Validate(); err != nil {
			return fmt.Errorf("rules[%d]: %w", i, err)
		}
	}
	for i, name := range c.VHosts {
		if _, err := identify.NewVHosts(name); err != nil {
			return fmt.Errorf("vhosts[%d]: %w", i, err)
		}
	}
	for i, entry := range c.Tokens {
		if _, isWritten := c.places[fmt.Sprintf("tokens[%d]: prefix", i)]; isWritten && entry.Prefix == nil {
			entry.Prefix = new("") // a template's empty variable must not stand for all streams
		}

		token, err := entry.read()
		if err != nil {
			return fmt.Errorf("tokens[%d]: %w", i, err)
		}
		c.tokens = append(c.tokens, token)
	}
	if err := c.Hooks.check(); err != nil {
		return fmt.Errorf("hooks: %w", err)
	}
	return nil
}

func (c *Config) checkViewerParam() error {
	_, err := viewerid.Parse(c.ViewerParam, nil)
	if err != nil {
		return fmt.Errorf("viewer-param: %w", err)
	}
	return nil
}

func (c *Config) checkCombinations() error {
	hasUpstream := len(c.Upstream) > 0 || c.BackendEnabled || slices.ContainsFunc(c.Origins, Origin.isStatic)
	switch {
	case c.Static != "" && !isDir(c.Static):
		return fmt.Errorf("static: %q is not a folder", c.Static)
	case c.EdgeCacheDir != "" && !isDir(c.EdgeCacheDir):
		return fmt.Errorf("edge-cache-dir: %q is not a folder", c.EdgeCacheDir)
	case c.GraceQuit > c.ForceQuit:
		return errors.New("PROXY_GRACE_QUIT_TIMEOUT is longer than PROXY_FORCE_QUIT_TIMEOUT")
	case len(c.CertKeys) > 0 && len(c.CertKeys) != len(c.Certs):
		return fmt.Errorf("cert-key: %d keys for %d certificates", len(c.CertKeys), len(c.Certs))
	case len(c.TLSOnly) > 0 && !c.HasTLS():
		return errors.New("tls-only needs -cert or -acme")
	case c.HTTP2 && !c.HasTLS():
		return errors.New("http2 needs -cert or -acme")
	case (c.TLSCA == "") != (c.TLSCert == "") || (c.TLSCert == "") != (c.TLSKey == ""):
		return errors.New("tls-ca, tls-cert and tls-key must be set together")
	case c.ClusterName == "":
		return errors.New("cluster-name is empty")
	case c.Role.IsEdge() && !hasUpstream && !c.Clustered():
		return errors.New("role edge needs upstream, or a cluster to join; role both pulls from origins that register")
	}
	return c.checkUpstreamToken()
}

func (c *Config) checkUpstreamToken() error {
	switch {
	case c.UpstreamToken == "":
		return nil
	case !c.Role.Pulls() && len(c.Upstream) == 0: // proxies and edges may share an environment
		c.warn("upstream-token has no effect without -role edge")
		return nil
	case !c.Role.IsEdge():
		return errors.New("upstream-token needs -role edge")
	case c.Clustered() || c.LB == "redis":
		return errors.New("upstream-token is for an edge outside the cluster: remove it, or the settings of the cluster or Redis")
	case c.CacheSize() == 0:
		return errors.New("upstream-token needs the HLS cache: remove -edge-cache, or give it a size")
	case len(c.Access().EdgeTokens()) > 0:
		return errors.New("an edge with upstream-token cannot have tokens with the role edge: link those edges to the cluster")
	}

	if len(c.VHosts) > 0 {
		c.warn("vhosts has no effect with upstream-token, because the edge uses those of its upstream")
	}

	return nil
}

func (c *Config) checkCluster() error {
	const maxName = 128 // bytes in the handshake of the cluster port
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }
	switch {
	case !c.Clustered():
	case len(c.Node) > maxName:
		return fmt.Errorf("node: want at most %d characters in a cluster", maxName)
	case len(c.ClusterName) > maxName || strings.ContainsFunc(c.ClusterName, unprintable):
		return fmt.Errorf("cluster-name: want at most %d bytes of printable UTF-8", maxName)
	case c.SystemAPI == "":
		return errors.New("system-api cannot be off in a cluster; 127.0.0.1:12025 keeps it to this host")
	case (c.Cluster == "" || c.Gossip == ""):
		return errors.New("a peer of a cluster needs the listeners -cluster and -gossip")
	case c.LB == "redis":
		return errors.New("lb redis and the settings that form a cluster (join, retry-join, bootstrap-expect) exclude each other")
	case len(c.Upstream) > 0:
		return errors.New("upstream cannot be used in a cluster: a member finds the other peers by itself")
	}
	return nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
