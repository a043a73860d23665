package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/urfave/cli/v2"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/proxy/admin"
)

// side is one of the two fleets that a migration keeps alike.
type side interface {
	// state returns what is agreed there now.
	state(ctx context.Context) (*fsm.State, error)
	// learn has it agree on what the other side knows.
	learn(ctx context.Context, others *fsm.State) (admin.Learnt, error)
}

// clusterSide is a Raft cluster, by the system API of any of its peers.
type clusterSide struct{ api *admin.Client }

const snapshotPath = "/api/v1/snapshot"

func (s clusterSide) state(ctx context.Context) (*fsm.State, error) {
	var snapshot bytes.Buffer
	if err := s.api.Save(ctx, snapshotPath, &snapshot); err != nil {
		return nil, err
	}
	return fsm.Restore(&snapshot)
}

func (s clusterSide) learn(ctx context.Context, others *fsm.State) (learnt admin.Learnt, err error) {
	var snapshot bytes.Buffer
	if _, err = others.Snapshot().WriteTo(&snapshot); err != nil {
		return learnt, err
	}
	answer, err := s.api.Call(ctx, "POST", snapshotPath, &snapshot)
	if err != nil {
		return learnt, err
	}
	err = json.Unmarshal(answer, &struct {
		Data *admin.Learnt `json:"data"`
	}{&learnt})
	return learnt, err
}

// redisSide is a fleet over Redis, by its log there: no peer of it has to run.
type redisSide struct{ log *redislog.Log }

func (s redisSide) state(ctx context.Context) (*fsm.State, error) {
	if err := s.log.Barrier(ctx); err != nil {
		return nil, err
	}
	var snapshot bytes.Buffer
	if err := s.log.SaveSnapshot(&snapshot); err != nil {
		return nil, err
	}
	return fsm.Restore(&snapshot)
}

func (s redisSide) learn(ctx context.Context, others *fsm.State) (admin.Learnt, error) {
	return learn(ctx, s.log, others)
}

// deaf does not follow the state.
type deaf struct{}

func (deaf) Applied(*fsm.State, time.Time, []fsm.Result) {}
func (deaf) Restored(*fsm.State)                         {}

func (o operator) migrateCommand() *cli.Command {
	flags := []cli.Flag{
		&cli.StringFlag{Name: "from", Usage: "where the peers agree now: redis or raft"},
		&cli.StringFlag{Name: "to", Usage: "where they are to agree: raft or redis"},
		&cli.BoolFlag{Name: "once", Usage: "carry over what there is, and end"},
		&cli.StringFlag{Name: "config", Usage: "configuration file of the peers, for where Redis is"},
		&cli.StringFlag{Name: "cluster-name", Usage: "as the peers have it"},
	}
	for _, s := range redisSettings() {
		flags = append(flags, &cli.StringFlag{Name: s.name, Usage: s.usage + " [$" + s.env + "]", DefaultText: s.standard})
	}
	return o.call("migrate", "have the peers of a running fleet agree elsewhere, one after the other", "", flags, o.migrate)
}

// migrate keeps two fleets alike until it is interrupted: peers go from one to the
// other meanwhile. -addr is a peer of the Raft cluster.
func (o operator) migrate(c *cli.Context, api *admin.Client) error {
	m := migration{operator: o, names: [2]string{c.String("from"), c.String("to")}}
	if m.names != [2]string{"redis", "raft"} && m.names != [2]string{"raft", "redis"} {
		return usageError{"migrate needs -from redis -to raft, or -from raft -to redis"}
	}
	cluster := clusterSide{api}
	if _, err := cluster.state(c.Context); err != nil {
		return err
	}
	log, err := o.openRedis(c)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(c.Context)
	ended := make(chan struct{})
	defer func() { stop(); <-ended }()
	go func() { defer close(ended); log.Run(ctx) }()

	m.sides = [2]side{redisSide{log}, cluster}
	if m.names[0] == "raft" {
		m.sides = [2]side{cluster, redisSide{log}}
	}
	if err := m.turn(ctx); err != nil || c.Bool("once") {
		return err
	}
	_, _ = fmt.Fprintln(o.p.stdout, "both know the same, and will until you interrupt this: restart the peers one after the other")
	return m.goOn(ctx)
}

// openRedis opens the log of a fleet by the settings that its peers have.
func (o operator) openRedis(c *cli.Context) (*redislog.Log, error) {
	given := givenFlags(c)
	for _, own := range []string{"addr", "token", "format", "from", "to", "once", "config"} {
		delete(given, own)
	}
	agent, err := source{flags: given, env: o.p.env, path: c.String("config")}.load()
	if err != nil {
		return nil, err
	}
	logging.Disable() // as in joinFleet
	return redislog.OpenLog(c.Context, redislog.LogConfig{
		Server: agent.redisServer, Fleet: agent.clusterName, Observer: deaf{}, Log: slog.New(slog.DiscardHandler),
	})
}

// migration keeps two sides alike.
type migration struct {
	operator

	names     [2]string
	sides     [2]side
	conflicts int // told of last
}

// goOn takes turns until ctx ends. A peer that does not answer may be the one that
// is being restarted.
func (m *migration) goOn(ctx context.Context) error {
	const pause = 100 * time.Millisecond
	failing := false
	for {
		began := time.Now()
		err := m.turn(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			_, _ = fmt.Fprintf(m.p.stderr, "srsx: %v; trying again\n", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(pause, 4*time.Since(began))): // large states take time of the peers
		}
	}
}

// turn has each side learn from the other.
func (m *migration) turn(ctx context.Context) error {
	var states [2]*fsm.State
	var failed error
	for i, s := range m.sides {
		var err error
		if states[i], err = s.state(ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", m.names[i], err))
		}
	}
	if failed != nil {
		return failed
	}
	for i, learner := range m.sides {
		others := states[1-i]
		missing, conflicts := states[i].Missing(others)
		if i == 1 && conflicts != m.conflicts {
			m.conflicts = conflicts
			_, _ = fmt.Fprintf(m.p.stdout, "%d streams are on one origin by %s and on another by %s\n", conflicts, m.names[0], m.names[1])
		}
		if len(missing) == 0 {
			continue
		}
		learnt, err := learner.learn(ctx, others)
		if err != nil {
			return fmt.Errorf("%s: %w", m.names[i], err)
		}
		_, _ = fmt.Fprintf(m.p.stdout, "%s learnt %d changes from %s\n", m.names[i], learnt.Changes, m.names[1-i])
	}
	return nil
}
