package demo

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/admin/client"
)

// The printed commands read their targets from these files, so they can be repeated.
const (
	originFile    = "origin" // of the main stream
	originPIDFile = "origin.pid"
	leaderPIDFile = "leader.pid"
)

var errNoTarget = errors.New("no process of the demo has this role yet")

// operate prints the commands to try once they are safe. It then keeps them working, and reports what srsx does.
func (d *demo) operate(ctx context.Context) error {
	for !d.allVote(ctx) || d.updateTargets(ctx) != nil {
		if !jobs.Sleep(ctx, retryPause) {
			return ctx.Err()
		}
	}

	d.printBanner()
	d.hasBanner = true

	changed := make(chan struct{}, 1)
	follow := func(ctx context.Context) error {
		return d.api.Events(ctx, func(event []byte) error {
			jobs.Signal(changed)
			return d.report(event)
		})
	}

	jobs.Run(ctx,
		jobs.Job{Name: "demo.events", Do: follow, AtStart: true, Every: time.Second},
		jobs.Job{Name: "demo.targets", Do: d.updateTargets, Wake: changed, Every: time.Second},
		jobs.Job{Name: "demo.drains", Do: d.endDrains, Every: time.Second},
	)

	return nil
}

// allVote reports whether the cluster would outlive its leader.
func (d *demo) allVote(ctx context.Context) bool {
	var list struct{ Members []client.Member }
	err := d.api.Get(ctx, "/api/v1/members", &list)

	voters := 0
	for _, m := range list.Members {
		if m.Leader || m.Role == "voter" {
			voters++
		}
	}

	return err == nil && voters == len(d.layout.rtmp)
}

func (d *demo) updateTargets(ctx context.Context) error {
	return errors.Join(d.updateOrigin(ctx), d.updateLeader(ctx))
}

func (d *demo) updateOrigin(ctx context.Context) error {
	var answer struct{ Origin string }
	err := d.api.Get(ctx, "/api/v1/placements/"+lb.DefaultVHost+"/"+mainStream, &answer)
	if err != nil {
		return err
	}

	return errors.Join(d.writePID(originPIDFile, answer.Origin), d.group.write(originFile, answer.Origin))
}

func (d *demo) updateLeader(ctx context.Context) error {
	var answer struct{ Leader string }
	err := d.api.Get(ctx, "/api/v1/status/leader", &answer)
	if err != nil {
		return err
	}

	d.reportLeader(answer.Leader)
	if answer.Leader == firstPeer {
		return errors.Join(errNoTarget, d.replaceLeader(ctx))
	}

	return d.writePID(leaderPIDFile, answer.Leader)
}

// reportLeader prints a change of the leader. The events can miss a lead that is as short as the first peer's.
func (d *demo) reportLeader(name string) {
	isNews := d.hasBanner && name != "" && name != d.leader
	d.leader = name
	if !isNews {
		return
	}

	if name == firstPeer {
		d.say("The peers elected %s. Your player is connected to it, so the demo asks for another leader.", name)
	} else {
		d.say("The peers elected %s as their leader.", name)
	}
}

// replaceLeader names the next leader. Without a name, a request that comes late would give the lead back to the first peer.
func (d *demo) replaceLeader(ctx context.Context) (err error) {
	for _, name := range otherPeers() {
		_, err = d.api.Call(ctx, http.MethodPost, "/api/v1/raft/transfer-leader", map[string]string{"node": name})
		if err == nil {
			return nil
		}
	}

	return err
}

func (d *demo) writePID(file, name string) error {
	for _, s := range d.layout.servers {
		if s.name == name {
			return d.group.write(file, s.pid.Load())
		}
	}

	return errNoTarget
}

// report prints the events that answer the printed commands. "srsx monitor" has all.
func (d *demo) report(event []byte) error {
	var e struct{ Kind, Stream, Origin, From string }
	err := json.Unmarshal(event, &e)
	if err != nil {
		return err
	}

	isMain := e.Stream == lb.DefaultVHost+"/"+mainStream
	switch {
	case e.Kind == "moved" && isMain:
		d.say("srsx moved %s from %s to %s at a key frame.", mainStream, e.From, e.Origin)
	case (e.Kind == "replaced" || e.Kind == "promoted") && isMain: // promoted: during a drain
		d.say("%s failed, so srsx moved %s to %s.", e.From, mainStream, e.Origin)
	case e.Kind == "suspected" && isMain:
		d.say("So many origins failed under %s that srsx suspects it of crashing them. It waits for its own to come back.", mainStream)
	}

	return nil
}

// originState is an origin in the API.
type originState struct {
	ID, State string
	Streams   int
}

func listOrigins(ctx context.Context, api *client.Client) ([]originState, error) {
	var list struct{ Origins []originState }
	err := api.Get(ctx, "/api/v1/origins", &list)

	return list.Origins, err
}

// endDrains puts drained origins back, so that the next drain has a place for its streams.
func (d *demo) endDrains(ctx context.Context) error {
	origins, err := listOrigins(ctx, d.api)
	if err != nil {
		return err
	}

	for _, o := range origins {
		if o.State != "draining" || o.Streams > 0 {
			continue
		}

		jobs.Sleep(ctx, downtime)
		_, err = d.api.Call(ctx, http.MethodPut, "/api/v1/origins/"+url.PathEscape(o.ID)+"/ready", struct{}{})
		if err != nil {
			return err
		}

		d.say("%s is empty, so the demo has ended its drain.", o.ID)
	}

	return nil
}
