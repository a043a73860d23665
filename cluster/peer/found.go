package peer

import (
	"context"
	"fmt"
	"time"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/founding"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
)

func (p *Peer) newFounding() *founding.Participant {
	return founding.NewParticipant(founding.Config{
		Self:  founding.Peer{ID: p.id, Name: p.config.Name, Expect: p.config.Expect, NonVoter: p.config.NonVoter},
		File:  p.config.Dir.Path(foundingFile),
		View:  p.foundingView,
		Send:  func(ctx context.Context, to string, message []byte) error { return p.gossip.Send(ctx, to, message) },
		Found: p.bootstrap,
		Log:   p.log,
	})
}

// callerWait is how long a single peer listens before it founds a cluster. If it replaces a member,
// a leader or candidate dials its address within that time.
const callerWait = time.Second

// scale applies Config.Multiplier.
func (p *Peer) scale(d time.Duration) time.Duration {
	return d * time.Duration(max(p.config.Multiplier, 1))
}

// joinOrFound joins the seeds of -join and then runs the founding protocol. A failed join never
// founds a cluster, and a single peer first looks for an existing one.
func (p *Peer) joinOrFound(ctx context.Context) error {
	member := p.mayHaveLog()
	if err := p.joinFirst(ctx); err != nil {
		if !member {
			return err
		}
		// Gossip keeps retrying the saved addresses.
		p.log.WarnContext(ctx, "no seed answers yet", "err", err)
	}
	if p.config.Expect == 1 && !member {
		async.Sleep(ctx, p.scale(callerWait))
		select {
		case <-p.gossip.Tried():
		case <-ctx.Done():
			return nil
		}
	}
	return p.founding.Serve(ctx)
}

func (p *Peer) joinFirst(ctx context.Context) error {
	if len(p.config.Join) == 0 {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, p.config.JoinTimeout)
	defer cancel()
	if err := p.gossip.Join(limited, p.config.Join...); err != nil && ctx.Err() == nil {
		return fmt.Errorf("-join: %w", err)
	}
	return nil
}

// mayHaveLog reports whether this peer is or may have been a member. If so, it must not found.
func (p *Peer) mayHaveLog() bool {
	has, err := p.HasState()
	return has || err != nil || p.inCluster()
}

func (p *Peer) foundingView() founding.View {
	v := founding.View{Member: p.mayHaveLog()}
	// These two show a running cluster before gossip lets this peer in.
	if m, ok := p.gossip.Namesake(); ok && m.Cluster != "" {
		v.Peers = append(v.Peers, founding.Peer{ID: m.ID, Name: m.Name, Cluster: m.Cluster})
	} else if name, id, ok := p.port.Caller(); ok {
		v.Peers = append(v.Peers, founding.Peer{ID: name, Name: name, Cluster: id})
	}
	members := p.gossip.Members()
	for _, m := range members {
		if superseded(m, members) {
			m.Cluster = "" // if that holds for all members, their cluster is gone
		}
		if m.ID != p.id {
			v.Peers = append(v.Peers, founding.Peer{
				ID: m.ID, Name: m.Name, Present: m.State == gossip.Alive, Gone: m.State == gossip.Left,
				Cluster: m.Cluster, Expect: int(m.Expect), NonVoter: m.NonVoter,
			})
		}
	}
	return v
}

// bootstrap creates the cluster's log. The lowest ids vote, which includes the founder.
func (p *Peer) bootstrap(ctx context.Context, proposal founding.Proposal) error {
	var servers []node.Server
	for i, id := range proposal.Peers {
		addr := p.resolve(id)
		if addr == "" {
			return fmt.Errorf("peer %s of the proposal is no longer known", id)
		}
		servers = append(servers, node.Server{ID: id, Addr: addr, Voter: i < quorum.InitialVoters(len(proposal.Peers))})
	}
	return p.Bootstrap(ctx, servers)
}

// Join contacts the peers at the given gossip addresses.
func (p *Peer) Join(ctx context.Context, addrs ...string) error {
	for _, addr := range addrs {
		if err := gossip.CheckSeed(addr); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	return p.gossip.Join(ctx, addrs...)
}
