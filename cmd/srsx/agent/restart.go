package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"srsx/cmd/srsx/agent/host"
	"srsx/cmd/srsx/handover"
	"srsx/cmd/srsx/reconfig"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/transport/listen"
)

// adminDrainTimeout limits how long open requests to the system API delay a handover. New requests
// wait in the accept queue during that time, and health checks do not wait long.
const adminDrainTimeout = time.Second

// restart starts a successor in the background. When it is ready, awaitStop calls handOver.
func (a *agent) restart(ctx context.Context) {
	if !a.restarting.CompareAndSwap(false, true) {
		a.log.WarnContext(ctx, "not restarted", "err", "a new process has been started already")
		return
	}

	a.tasks.Go(func() error {
		next, err := a.startSuccessor(ctx)
		if err != nil {
			a.restarting.Store(false)
			a.log.ErrorContext(ctx, "not restarted, this process goes on", "err", err,
				"next", "correct what the new process has logged (srsx agent -config FILE -check tests a file), and send SIGUSR2 again")
			return nil
		}

		a.successors <- next
		return nil
	})
}

// startSuccessor runs the binary that is now at this process's path, with the same arguments.
func (a *agent) startSuccessor(ctx context.Context) (*handover.Successor, error) {
	if a.config.Dev {
		return nil, errors.New("the origin of -dev runs inside this process")
	}

	if _, err := a.configs.Load(); errors.Is(err, reconfig.ErrEmptyFile) { // the successor judges all else
		return nil, err
	}

	cmd := exec.Command(a.process.Args[0], a.process.Args[1:]...) //nolint:noctx // it outlives this process
	cmd.Stdout = a.process.Stdout
	cmd.Stderr = a.process.Stderr
	return a.ports.StartSuccessor(ctx, cmd, a.dir.Lock())
}

// handOver passes the peer to the successor. It cannot be undone. The system API stops first,
// because its requests may change the state.
func (a *agent) handOver(ctx context.Context, next *handover.Successor) error {
	a.log.InfoContext(ctx, "handing over", "to", next.PID)
	a.closing.Store(true)
	a.listeners.CloseTCP(listen.StopAccepting, "system-api", "api", "pprof")
	a.admin.CloseEventStreams()
	if a.config.SystemAPI != "" {
		select {
		case <-a.adminDone:
		case <-time.After(adminDrainTimeout):
		}
	}

	if a.http != nil {
		done := a.http.HLS.PrepareSave()
		defer done()
	}

	a.listeners.CloseTCP(listen.StopAccepting, lb.CarriesMedia.Names()...)
	a.backend.ResignLeadership(ctx)
	a.channels.PrepareRestart(ctx)
	a.router.SetBalancer(next.Balancer(a.balancer))
	a.stopExclusive()
	a.backend.Close(ctx)

	var snapshot bytes.Buffer
	if b, ok := a.balancer.(*local.Balancer); ok {
		if err := b.HandOver(&snapshot); err != nil {
			return err
		}
	}

	state := handover.State{Epoch: a.backend.Epoch, Snapshot: snapshot.Bytes(), Sessions: a.router.Running(), Visits: a.guard.Save()}
	state.Graces = a.router.Graces()
	state.Cuts = a.router.SaveCuts()
	state.Channels = a.channels.Running()
	if a.http != nil {
		saved := a.http.HLS.Save()
		state.Playlists = saved.Playlists
		state.Segments = saved.Segments
	}

	if err := next.HandOver(ctx, state); err != nil {
		return fmt.Errorf("the new process failed after it had taken over: %w", err)
	}

	_ = a.dir.Close() // so that a fresh process can start if the successor dies
	host.NotifySystemd(ctx, a.config.NotifySocket, fmt.Sprintf("MAINPID=%d", next.PID), a.log)
	a.log.InfoContext(ctx, "handed over", "to", next.PID, "sessions", len(state.Sessions))
	return nil
}

// drainAfterHandover reports the remaining sessions to the successor. The channel is closed when
// the last one has ended.
func (a *agent) drainAfterHandover(ctx context.Context, next *handover.Successor) <-chan struct{} {
	if a.link != nil {
		a.link.NoteReplaced()
	}

	next.Answer = a.peers.Answer
	a.admin.Monitor().Forward(next.SendReadings)
	a.tasks.Go(func() error {
		// A successor asks for one channel after the other. Those that it leaves must not run here for ever.
		channelTimeout := 30*time.Second + time.Duration(len(a.channels.Running()))*time.Second/4
		overdue := time.AfterFunc(channelTimeout, a.channels.Close)
		next.Run(ctx, a.router)
		overdue.Stop()
		a.channels.Close() // other peers, or a fresh process, take them over
		if ctx.Err() == nil {
			a.log.WarnContext(ctx, "the process that had taken over has ended: sessions over TCP go on", "pid", next.PID,
				"next", "read why it has ended in the log, and restart the peer")
			a.listeners.CloseUDP() // no process reads these ports now, and a fresh one needs them
			a.store.FollowDisk(ctx)
		}
		return nil
	})
	drained := make(chan struct{})
	a.tasks.Go(func() error {
		defer close(drained)
		a.servers.Wait() // a connected client may not have a session yet
		_ = a.router.Wait(ctx)
		a.admin.Monitor().Flush()
		return nil
	})
	return drained
}

// startServing starts the servers. After a hot restart it first waits for the predecessor's
// consent, and then mirrors its sessions until it exits.
func (a *agent) startServing(ctx context.Context) error {
	if a.predecessor == nil {
		return a.startServers(ctx)
	}

	a.router.LoadCuts(a.inherited.Cuts)
	if err := a.predecessor.TakeOver(ctx); err != nil {
		return err
	}

	if err := a.startServers(ctx); err != nil {
		return err
	}

	a.predecessor.OnReadings = a.admin.Monitor().Inherit
	total, _ := a.router.Counts()
	a.log.InfoContext(ctx, "took over", "from", os.Getppid(), "sessions", total)
	a.tasks.Go(func() error {
		a.predecessor.Run(ctx, a.router)
		a.log.InfoContext(ctx, "the process before this one is done")
		return nil
	})
	return nil
}
