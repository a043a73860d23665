package peer

import (
	"context"
	"fmt"

	"srsx/cluster/membership/founding"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
	"srsx/lb/jobs"
)

// founder brings a newcomer into a cluster: it joins the seeds, or founds a cluster with other newcomers.
type founder struct {
	*roster

	participant *founding.Participant
}

// newFounder runs before gossip is open, because gossip delivers the participant's messages.
func newFounder(r *roster) *founder {
	f := &founder{roster: r}
	f.participant = founding.NewParticipant(founding.Config{
		Self: founding.Peer{ID: f.id, Name: r.config.Name, Expect: r.config.Expect, NonVoter: r.config.NonVoter},
		File: r.config.Dir.Path(foundingFile),
		View: f.foundingView,
		Send: func(ctx context.Context, to string, message []byte) error {
			return r.gossip.Send(ctx, to, message)
		},
		Found: f.bootstrap,
		Log:   r.config.Log,
	})
	return f
}

// joinOrFound joins the seeds of -join and then runs the founding protocol. A failed join never
// founds a cluster, and a single peer first looks for an existing one.
func (f *founder) joinOrFound(ctx context.Context) error {
	member := f.mayHaveLog()
	if err := f.joinFirst(ctx); err != nil {
		if !member {
			return err
		}
		// Gossip keeps retrying the saved addresses.
		f.log.WarnContext(ctx, "no seed answers yet", "err", err)
	}
	if f.config.Expect == 1 && !member {
		jobs.Sleep(ctx, f.config.scale(callerWait))
		select {
		case <-f.gossip.Tried():
		case <-ctx.Done():
			return nil
		}
	}
	return f.participant.Serve(ctx)
}

func (f *founder) joinFirst(ctx context.Context) error {
	if len(f.config.Join) == 0 {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, f.config.JoinTimeout)
	defer cancel()
	if err := f.gossip.Join(limited, f.config.Join...); err != nil && ctx.Err() == nil {
		return fmt.Errorf("-join: %w", err)
	}
	return nil
}

// mayHaveLog reports whether this peer is or may have been a member. If so, it must not found.
func (f *founder) mayHaveLog() bool {
	has, err := f.node.HasState()
	return has || err != nil || f.inCluster()
}

func (f *founder) foundingView() founding.View {
	v := founding.View{Member: f.mayHaveLog()}
	// These two show a running cluster before gossip lets this peer in.
	if m, ok := f.gossip.Namesake(); ok && m.Cluster != "" {
		v.Peers = append(v.Peers, founding.Peer{ID: m.ID, Name: m.Name, Cluster: m.Cluster})
	} else if name, id, ok := f.port.Caller(); ok {
		v.Peers = append(v.Peers, founding.Peer{ID: name, Name: name, Cluster: id})
	}
	for _, m := range f.gossip.TooOld() { // gossip never lets this peer into their cluster
		v.Peers = append(v.Peers, founding.Peer{ID: m.ID, Name: m.Name, Cluster: m.Cluster})
	}
	members := f.gossip.Members()
	for _, m := range members {
		if superseded(m, members) {
			m.Cluster = "" // if that holds for all members, their cluster is gone
		}
		if m.ID != f.id {
			v.Peers = append(v.Peers, founding.Peer{
				ID: m.ID, Name: m.Name, Present: m.State == gossip.Alive, Gone: m.State == gossip.Left,
				Cluster: m.Cluster, Expect: int(m.Expect), NonVoter: m.NonVoter,
			})
		}
	}
	return v
}

// bootstrap creates the cluster's log. The lowest ids vote, which includes the founder.
func (f *founder) bootstrap(ctx context.Context, proposal founding.Proposal) error {
	var servers []node.Server
	for i, id := range proposal.Peers {
		addr := f.resolve(id)
		if addr == "" {
			return fmt.Errorf("peer %s of the proposal is no longer known", id)
		}
		servers = append(servers, node.Server{ID: id, Addr: addr, Voter: i < quorum.InitialVoters(len(proposal.Peers))})
	}
	return f.node.Bootstrap(ctx, servers)
}
