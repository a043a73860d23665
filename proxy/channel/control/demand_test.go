package control_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
)

// slowRunner is published at a time.
type slowRunner struct {
	control.Runner

	ctx      context.Context //nolint:containedctx // ends it
	at       time.Time
	isComing bool
}

func (slowRunner) TakeOver([]byte)         {}
func (r slowRunner) Done() <-chan struct{} { return r.ctx.Done() }

func (r slowRunner) Published(ctx context.Context) error {
	jobs.Sleep(ctx, time.Until(r.at))
	return ctx.Err()
}

func (r slowRunner) Status() channel.Status {
	input := channel.InputStatus{State: channel.Down}
	if r.isComing {
		input.State = channel.Connecting
	}

	return channel.Status{IsComing: r.isComing, Inputs: []channel.InputStatus{input}}
}

func TestViewersAndOperatorsWaitLongerForASlowCamera(t *testing.T) {
	for _, c := range []struct {
		isComing                bool
		needs, viewer, operator int // seconds
	}{{false, 20, 10, 12}, {true, 20, 20, 25}, {true, 100, 45, 25}} {
		synctest.Test(t, func(t *testing.T) {
			name := lb.Stream{VHost: lb.DefaultVHost, App: "cams", Name: "door"}
			balancer := local.New(local.Config{Peer: "p", TTL: time.Hour})
			defer func() { _ = balancer.Close() }()

			controller := control.New(control.Config{
				Store: balancer.Store(), Group: group.New("p", "p"),
				HasViewers: func(lb.Stream) bool { return false }, IsPublished: func(lb.Stream) bool { return false },
			})
			defer controller.Close()

			controller.Configure([]control.Definition{{Name: name, OnDemand: true}})
			go controller.Run(t.Context(), func(ctx context.Context, _ channel.Spec) control.Runner {
				return slowRunner{ctx: ctx, at: time.Now().Add(time.Duration(c.needs) * time.Second), isComing: c.isComing}
			})

			began := time.Now()
			controller.Start(t.Context(), name)
			viewer := time.Since(began)
			controller.Try(t.Context(), name)

			if operator := time.Since(began) - viewer; int(viewer.Seconds()) != c.viewer || int(operator.Seconds()) != c.operator {
				t.Errorf("%+v: the viewer waits %s, and the operator %s", c, viewer, operator)
			}
		})
	}
}
