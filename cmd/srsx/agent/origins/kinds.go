// Package origins applies the configuration to origins: their kinds and logins, and which are static.
package origins

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/kind"
	"srsx/proxy/srt"
	"srsx/proxy/transport/uplink"
)

// Kinds detects the kinds of origins, with the settings of the latest reload.
type Kinds struct {
	*detect.Detector

	uplink   *uplink.Dialer
	settings atomic.Pointer[config.OriginSettings]
}

// NewKinds returns a detector for the listed origins. It needs [detect.Detector.Run].
func NewKinds(c *config.Config, dialer *uplink.Dialer, origins func() []lb.OriginStatus) *Kinds {
	k := &Kinds{uplink: dialer}
	k.Configure(c)
	k.Detector = detect.New(detect.Config{
		Origins:     origins,
		Configured:  func(o lb.Origin) kind.Kind { return k.settings.Load().KindOf(o) },
		Credentials: k.CredentialsOf,
		Uplink:      dialer,
	})
	return k
}

// Probe is the balancer's check of an origin.
func (k *Kinds) Probe(ctx context.Context, o lb.Origin) error {
	return health.Checker{Uplink: k.uplink, ServerID: k.serverID, ProbeSRT: srt.Probe}.Check(ctx, o)
}

func (k *Kinds) serverID(ctx context.Context, o lb.Origin) (string, error) {
	profile, err := k.Identify(ctx, o)
	return profile.Server, err
}

// CredentialsOf returns the login for an origin's API.
func (k *Kinds) CredentialsOf(o lb.Origin) kind.Credentials {
	return k.settings.Load().Auth.Of(o)
}

// Configure puts the settings of a reload in force.
func (k *Kinds) Configure(c *config.Config) { k.settings.Store(c.OriginSettings()) }

// TcURLPortOf returns the port that is configured for the tcUrl of an origin, or 0.
func (k *Kinds) TcURLPortOf(o lb.Origin) uint16 { return k.settings.Load().TcURLPortOf(o) }

// KindOf returns what the balancer has to know of an origin's kind.
func (k *Kinds) KindOf(o lb.Origin) lb.Kind {
	profile := k.Of(o)
	return lb.Kind{Product: profile.Kind.Name(), FragmentedHLS: profile.FragmentedHLS}
}

// AskLoad returns an origin's own figures, or [errors.ErrUnsupported] if it will not tell them.
func (k *Kinds) AskLoad(ctx context.Context, o lb.Origin) (lb.Load, error) {
	load, err := k.Load(ctx, o)
	if errors.Is(err, kind.ErrUnsupported) || errors.Is(err, kind.ErrUnauthorized) {
		return lb.Load{}, fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}

	return load.ForBalancer(), err
}

// CheckPorts probes an origin without asking for its identity. It passes one that has no port to probe.
func (k *Kinds) CheckPorts(ctx context.Context, o lb.Origin) error {
	err := health.Checker{Uplink: k.uplink}.Check(ctx, o)
	if !errors.Is(err, lb.ErrNothingToProbe) {
		return err
	}
	return nil
}
