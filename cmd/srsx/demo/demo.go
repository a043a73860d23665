package demo

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sync/errgroup"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/devorigin"
	"srsx/lb/jobs"
	"srsx/proxy/admin/client"
)

const (
	mainStream = "live/demo"

	downtime       = 3 * time.Second  // of what the user has killed or drained
	maxReplacement = 15 * time.Second // after that; less than the place-timeout of the settings
	retryPause     = 100 * time.Millisecond
)

// demo is one run of the command.
type demo struct {
	process command.Process
	args    *cli.Context

	layout *layout
	group  *group
	api    *client.Client // of the first peer

	leader    string // the last that updateLeader has seen
	hasBanner bool
}

// run returns when ctx has ended or a server has failed, and all servers are gone.
func (d *demo) run(ctx context.Context) (err error) {
	d.layout, err = newLayout(ctx, d.args)
	if err != nil {
		return err
	}

	d.group, err = newGroup()
	if err != nil {
		return err
	}
	defer d.group.close()

	err = d.group.write(configFile, d.layout.config)
	if err != nil {
		return err
	}

	d.say("Starting 3 peers and 3 origins. Their logs are in %s.", d.group.dir)
	d.api = client.New(d.layout.system[0], "", nil)
	tasks, ctx := errgroup.WithContext(ctx)

	for _, s := range d.layout.servers {
		tasks.Go(func() error { return d.keepRunning(ctx, s) })
		awaitPort(ctx, s.addr)
	}

	// One clip after the other: peers that decide at the same moment would all choose the same empty origin.
	clips := []string{mainStream, "live/demo2", "live/demo3"}
	for peer, stream := range clips {
		d.awaitStreams(ctx, peer, peer)
		tasks.Go(func() error { return d.keepPublishing(ctx, stream, peer) })
	}

	d.awaitStreams(ctx, 0, len(clips))
	tasks.Go(func() error { return d.operate(ctx) })

	return tasks.Wait()
}

func (d *demo) keepRunning(ctx context.Context, s *server) error {
	for {
		err := d.group.run(ctx, s)
		if err != nil || !jobs.Sleep(ctx, downtime) {
			return err
		}

		if !d.awaitReplacement(ctx, s) {
			return nil
		}

		d.say("The demo starts %s again.", s.name)
	}
}

// awaitReplacement waits while a dead server is still the target of a printed command, because on a slow
// machine srsx would otherwise have no failure to show. It reports whether ctx goes on.
func (d *demo) awaitReplacement(ctx context.Context, s *server) bool {
	waiting, cancel := context.WithTimeout(ctx, maxReplacement)
	defer cancel()

	pid := strconv.FormatInt(s.pid.Load(), 10)
	for (d.group.lastLine(originPIDFile) == pid && !d.isDown(waiting, s)) || d.group.lastLine(leaderPIDFile) == pid {
		if !jobs.Sleep(waiting, retryPause) {
			break
		}
	}

	return ctx.Err() == nil
}

// isDown reports whether the peers have declared an origin down. A suspect then waits for it to come back.
func (d *demo) isDown(ctx context.Context, origin *server) bool {
	var answer struct{ State string }
	err := d.api.Get(ctx, "/api/v1/origins/"+origin.name, &answer)

	return err == nil && answer.State == "down"
}

// keepPublishing goes on to the next peer after a failure, like an encoder that has one name for all peers.
func (d *demo) keepPublishing(ctx context.Context, stream string, peer int) error {
	for jobs.Sleep(ctx, retryPause) {
		_ = devorigin.PublishClip(ctx, "rtmp://"+d.layout.rtmp[peer]+"/"+stream) // the peer logs the reason

		if stream != mainStream { // which stays away from the leader
			peer = (peer + 1) % len(d.layout.rtmp)
		}
	}

	return ctx.Err()
}

// awaitStreams waits until a peer knows that all origins are up, and that they have at least so many streams.
func (d *demo) awaitStreams(ctx context.Context, peer, streams int) {
	api := client.New(d.layout.system[peer], "", nil)

	for jobs.Sleep(ctx, retryPause/5) {
		origins, _ := listOrigins(ctx, api) // none while the peer starts

		var up, placed int
		for _, o := range origins {
			if o.State == "up" {
				up++
				placed += o.Streams
			}
		}

		if up == originCount && placed >= streams {
			return
		}
	}
}

func awaitPort(ctx context.Context, addr string) {
	for jobs.Sleep(ctx, retryPause/5) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			_ = conn.Close()
			return
		}
	}
}
