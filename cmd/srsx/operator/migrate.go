package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/urfave/cli/v2"

	"srsx/cluster/redislog"
	"srsx/cmd/srsx/backend"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/fsm"
	"srsx/lb/jobs"
	"srsx/proxy/admin/client"
)

func (b builder) migrateCommand() *cli.Command {
	redis := slices.DeleteFunc(config.Settings[config.Config](), func(s config.Setting) bool {
		return !strings.HasPrefix(s.Flag, "redis-") && s.Flag != "cluster-name"
	})
	return b.command("migrate", "move a cluster from Redis to Raft, or back", migrate, append([]cli.Flag{
		&cli.StringFlag{Name: "from", Usage: "current backend: redis or raft"},
		&cli.StringFlag{Name: "to", Usage: "new backend: raft or redis"},
		&cli.BoolFlag{Name: "once", Usage: "sync once and exit"},
		foreignFlag(),
		&cli.StringFlag{Name: "config", Usage: "configuration file of the peers, for the Redis settings"},
	}, config.Flags(redis)...)...)
}

// migrate syncs the two backends until it is interrupted. -addr is a peer of the Raft cluster.
func migrate(ctx context.Context, c call) error {
	from := c.String("from")
	to := c.String("to")
	toRaft := from == "redis" && to == "raft"
	toRedis := from == "raft" && to == "redis"
	if !toRaft && !toRedis {
		return command.UsageErrorf("migrate needs -from redis -to raft, or -from raft -to redis")
	}

	raft := raftSide{c}
	if _, err := raft.state(ctx); err != nil {
		return err
	}
	log, err := openRedis(ctx, c)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	defer func() { stop(); <-ended }()
	go func() { defer close(ended); log.Run(ctx) }()

	sides := map[string]side{"redis": redisSide{log}, "raft": raft}
	m := migration{call: c, names: [2]string{from, to}, sides: [2]side{sides[from], sides[to]}}
	if err := m.sync(ctx); err != nil {
		return err
	}
	if c.Bool("once") {
		c.tell("Redis and Raft are in sync")
		return command.Print(c.Context, "", row{"synced": true})
	}

	// Scripts wait for this line.
	_ = command.Print(c.Context, "both know the same, and will until you interrupt this: restart the peers one after the other\n", row{"synced": true})
	return m.run(ctx)
}

// openRedis opens the log in Redis with the settings of the peers.
func openRedis(ctx context.Context, c call) (*redislog.Log, error) {
	flags := config.GivenFlags(c.Context)
	delete(flags, "token") // the client's flag, not the peer's setting
	peer, err := config.Source{Flags: flags, Env: c.process.Env, File: c.String("config")}.Load()
	if err != nil {
		return nil, err
	}
	logging.Disable() // the Redis client would log every dial
	return redislog.OpenLog(ctx, redislog.LogConfig{
		Server: peer.RedisServer, Fleet: peer.ClusterName, Observer: nopObserver{}, Log: slog.New(slog.DiscardHandler),
	})
}

type nopObserver struct{}

func (nopObserver) Applied(*fsm.State, time.Time, []fsm.Result) {}
func (nopObserver) Restored(*fsm.State)                         {}

// migration syncs two backends in both directions.
type migration struct {
	call      call
	names     [2]string
	sides     [2]side
	conflicts int // as last printed
}

// run syncs until ctx ends. It retries after errors, because the peer may just be restarting.
func (m *migration) run(ctx context.Context) error {
	const pause = 100 * time.Millisecond
	failing := false
	for {
		began := time.Now()
		err := m.sync(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			_, _ = fmt.Fprintf(m.call.process.Stderr, "srsx: %v; trying again\n", err)
		}
		if err == nil && failing {
			m.call.note("Redis and Raft are in sync again")
		}
		failing = err != nil
		if !jobs.Sleep(ctx, max(pause, 4*time.Since(began))) { // limits the load that a large state puts on the peers
			return nil
		}
	}
}

// sync adds to each side the entries that only the other side has.
func (m *migration) sync(ctx context.Context) error {
	var states [2]*fsm.State
	var failed error
	for i, s := range m.sides {
		var err error
		states[i], err = s.state(ctx)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", m.names[i], err))
		}
	}
	if failed != nil {
		return failed
	}

	if !m.call.Bool("foreign") && !backend.Schema().MayMerge(states[0].Tables(), states[1].Tables()) {
		return errors.New("the two sides have the shared configuration or stream keys of different fleets; check -addr and the Redis settings. " +
			"With -foreign they become one fleet: the newer configuration wins, and the keys of both work")
	}

	for i, target := range m.sides {
		other := states[1-i]
		missing, conflicts := states[i].ImportCommands(other)
		if i == 1 && conflicts != m.conflicts {
			m.conflicts = conflicts
			text := fmt.Sprintf("%d streams are on one origin by %s and on another by %s\n", conflicts, m.names[0], m.names[1])
			_ = command.Print(m.call.Context, text, row{"conflicts": conflicts})
		}
		if len(missing) == 0 {
			continue
		}
		merged, err := target.merge(ctx, other)
		if err != nil {
			return fmt.Errorf("%s: %w", m.names[i], err)
		}
		text := fmt.Sprintf("%s learnt %d changes from %s\n", m.names[i], merged.Changes, m.names[1-i])
		_ = command.Print(m.call.Context, text, row{"to": m.names[i], "changes": merged.Changes, "from": m.names[1-i]})
	}
	return nil
}

// side is one of the two backends.
type side interface {
	state(ctx context.Context) (*fsm.State, error)
	merge(ctx context.Context, other *fsm.State) (client.Learnt, error)
}

// raftSide reaches a Raft cluster through the system API of one of its peers.
type raftSide struct{ call call }

func (s raftSide) state(ctx context.Context) (*fsm.State, error) {
	var snapshot bytes.Buffer
	if err := s.call.api.Save(ctx, snapshotPath, &snapshot); err != nil {
		return nil, err
	}
	return fsm.Restore(&snapshot)
}

func (s raftSide) merge(ctx context.Context, other *fsm.State) (merged client.Learnt, err error) {
	var snapshot bytes.Buffer
	_, err = other.Snapshot().WriteTo(&snapshot)
	if err != nil {
		return merged, err
	}
	_, err = s.call.ask(ctx, "POST", s.call.mergePath(), &snapshot, &merged)
	return merged, err
}

// redisSide uses the log in Redis directly, so no peer has to run.
type redisSide struct{ log *redislog.Log }

func (s redisSide) state(ctx context.Context) (*fsm.State, error) {
	if err := s.log.Barrier(ctx); err != nil {
		return nil, err
	}
	var snapshot bytes.Buffer
	if err := s.log.SaveSnapshot(&snapshot); err != nil {
		return nil, err
	}

	state, err := fsm.Restore(&snapshot)
	if err != nil {
		return nil, err
	}

	return state, backend.AddRedisPeers(ctx, s.log, state)
}

func (s redisSide) merge(ctx context.Context, other *fsm.State) (client.Learnt, error) {
	return backend.Merge(ctx, s.log, other)
}
