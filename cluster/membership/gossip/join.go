package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/cluster/internal/async"
	"srsx/lb/jobs"
)

const (
	settlePeers      = 10 // for each settlePause
	maxParallelJoins = 16
)

// errNoAnswer means that a seed closed the connection, as it does for a wrong label or an unknown host.
var errNoAnswer = errors.New("hung up; does it use another -cluster-name or -encrypt? Without -encrypt, it must name this host: see srsx status there")

// errClosedPort is what a newcomer gets from a peer that was started without a cluster.
var errClosedPort = errors.New("if srsx runs there, it lacks -bootstrap-expect")

// refusedError means that a peer was reached, but one side refused the other.
type refusedError struct{ error }

// Join tries the seeds every second until one answers or ctx ends. The error is one line with the
// last failure of each seed. Until Join returns, [Gossip.Why] has that line.
func (g *Gossip) Join(ctx context.Context, seeds ...string) error {
	defer g.seedError.Store(nil)
	g.hosts.invite(seeds)

	err := jobs.Retry(ctx, jobs.Backoff{Min: joinPause}, func() (bool, error) {
		addrs, lookupErr := resolve(ctx, g.cfg.lookup, seeds, g.Addr().Port())
		reached, joinErr := g.joinAll(ctx, addrs)
		if reached > 0 {
			return false, nil
		}
		failure := cmp.Or(errors.Join(lookupErr, joinErr), errSelf)
		g.seedError.Store(new("no peer answers: " + oneLine(failure)))
		return true, failure
	})
	if err != nil {
		return fmt.Errorf("join %s: %s", strings.Join(seeds, ","), oneLine(err))
	}
	async.TrySend(g.rejoinNow, struct{}{}) // in case others still list our old address
	return nil
}

// rejoinLoop runs until ctx ends. It is needed because memberlist forgets failed peers, so gossip
// alone cannot heal a long partition or a restart of the whole cluster.
func (g *Gossip) rejoinLoop(ctx context.Context) {
	backoff := jobs.Backoff{Min: joinPause, Max: max(joinPause, g.cfg.Rejoin)}
	tried := sync.OnceFunc(func() { close(g.tried) })
	for {
		if err := g.rejoin(ctx); ctx.Err() == nil && !errors.As(err, new(refusedError)) {
			tried()
		}
		// Every peer hears of every failure, so in a large cluster a failure must not start a round at once.
		if !jobs.Sleep(ctx, settlePause*time.Duration(len(g.live())/settlePeers)) {
			return
		}
		pause := jittered(g.cfg.Rejoin)
		_, contested := g.Namesake() // the name is free as soon as its holder has failed
		settling, moved := g.roster.churn()
		switch {
		case settling:
			pause = min(pause, jittered(settlePause))
		case moved, contested:
			pause = min(pause, movedPause)
		case len(g.live()) == 0:
			pause = min(pause, jittered(backoff.Next()))
		default:
			backoff.Reset()
			if len(g.roster.others(recentlyFailed)) > 0 {
				pause = min(pause, jittered(recentFailurePause))
			}
		}
		select {
		case <-time.After(pause):
		case <-g.rejoinNow:
		case <-ctx.Done():
			return
		}
	}
}

// rejoin runs one round of joins and records its error for Why.
func (g *Gossip) rejoin(ctx context.Context) error {
	addrs, lookupErr := resolve(ctx, g.cfg.lookup, g.cfg.Seeds, g.Addr().Port())
	reached, joinErr := g.joinMissing(ctx, g.rejoinTargets(addrs))
	err := errors.Join(lookupErr, joinErr)
	if reached > 0 || err == nil {
		g.joinError.Store(nil)
		return err
	}
	text := "no peer answers: " + oneLine(err)
	g.joinError.Store(&text)
	g.log.DebugContext(ctx, "no missing peer answers", "reason", text)
	return err
}

// joinAll exchanges state with each address and counts the other peers reached.
func (g *Gossip) joinAll(ctx context.Context, addrs []netip.AddrPort) (reached int, err error) {
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	addrs = slices.DeleteFunc(slices.Compact(addrs), func(a netip.AddrPort) bool { return a == g.Addr() })
	errs := make([]error, len(addrs))
	var exchanges errgroup.Group
	exchanges.SetLimit(maxParallelJoins)
	for i, addr := range addrs {
		exchanges.Go(func() error {
			errs[i] = g.calls.Do(ctx, func() error { return g.exchange(addr) })
			g.reportFailure(ctx, addr, errs[i])
			return nil
		})
	}
	_ = exchanges.Wait()
	for i, e := range errs {
		switch {
		case e == nil:
			reached++
		case errors.Is(e, errSelf):
			errs[i] = nil
		default:
			errs[i] = fmt.Errorf("%s: %w", addrs[i], e)
		}
	}
	return reached, errors.Join(errs...)
}

// reportFailure makes the callback that fits the result of an exchange, if any does.
func (g *Gossip) reportFailure(ctx context.Context, addr netip.AddrPort, err error) {
	if errors.Is(err, errClosedPort) && g.cfg.OnClosedPort != nil {
		g.cfg.OnClosedPort(ctx, addr)
	}

	refused, _ := errors.AsType[refusedError](err)
	if !errors.Is(refused.error, errNoAnswer) || g.cfg.OnHangUp == nil {
		return
	}

	isPlainMember := g.roster.own().Cluster != "" && g.hostCheckFor(g.list.Load().encryption) != nil
	if isPlainMember && !g.isThisHost(addr.Addr()) {
		g.cfg.OnHangUp(ctx, addr)
	}
}

// exchange joins one address. memberlist flattens errors, so the cause is parsed from text.
func (g *Gossip) exchange(addr netip.AddrPort) error {
	_, err := g.list.Load().Join([]string{addr.String()})
	if err == nil {
		return nil
	}
	text := err.Error()
	var several interface{ WrappedErrors() []error }
	if errors.As(err, &several) && len(several.WrappedErrors()) > 0 {
		text = several.WrappedErrors()[0].Error()
	}
	text = strings.TrimPrefix(text, fmt.Sprintf("failed to join %s: ", addr))
	switch {
	case strings.Contains(text, errSelf.Error()):
		return errSelf
	case strings.HasSuffix(text, "connection refused") && g.roster.own().Cluster == "":
		return fmt.Errorf("%s (%w)", text, errClosedPort)
	case strings.HasPrefix(text, "dial "):
		return errors.New(text)
	case strings.HasSuffix(text, "EOF"), strings.HasSuffix(text, "connection reset by peer"), strings.HasSuffix(text, "broken pipe"):
		return refusedError{errNoAnswer}
	default:
		return refusedError{errors.New(explainRefusal(text))}
	}
}

// explainRefusal turns memberlist's errors into the settings that cause them.
func explainRefusal(text string) string {
	switch {
	case strings.Contains(text, "encryption is not configured"):
		return "the cluster is encrypted, so this peer needs its key in -encrypt"
	case strings.Contains(text, "could decrypt"):
		return "the key in -encrypt is not the cluster's key"
	case strings.Contains(text, "is not encrypted"):
		return "that peer runs without -encrypt, or this is not its gossip port (12027 by default)"
	case strings.Contains(text, "invalid msgType"):
		return "this is not a gossip port (12027 by default)"
	default:
		return text
	}
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
