package origintest_test

import (
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

// The tests in this file cover what only the imitation does, so they are no part of the contract.

func TestDefaultsThatDifferFromSRS(t *testing.T) {
	o := startImitation(t, setup{})
	equal(t, "status without a publisher", get(t, o.http+"/live/john.doe.flv").status, http.StatusNotFound)
	o.publish(t, "john.doe").send(t, 1)
	nextFrame(t, get(t, o.http+"/live/john.doe.flv").flv(t).Next)
	equal(t, "segment", get(t, o.http+"/live/john.doe-7.ts").text(t), string(origintest.Segment("live/john.doe", 7)))

	err := o.dial(t).Publish("john.doe")
	var refused *mediatest.StatusError
	if !errors.As(err, &refused) || refused.Code != "NetStream.Publish.BadName" {
		t.Errorf("second Publish = %v; want NetStream.Publish.BadName", err)
	}
}

func TestSeenKeepsTheQuery(t *testing.T) {
	o := origintest.Start(t, origintest.Config{})
	subject{rtmp: o.RTMP()}.play(t, "a?token=x")
	seen := o.Seen("play")
	if len(seen) != 1 || seen[0].Name != "a?token=x" {
		t.Errorf("play seen = %+v; want a?token=x", seen)
	}
}

func TestSaturatedOriginReportsAnIdleHost(t *testing.T) {
	load := document(origintest.Summaries(1))
	equal(t, "self.cpu_percent", load.at("data.self.cpu_percent"), 1.0)
	equal(t, "system.cpu_percent", load.at("data.system.cpu_percent"), 1.0/16)
}

func TestScriptedRefusals(t *testing.T) {
	o := origintest.Start(t, origintest.Config{Script: origintest.Script{
		RefusePublish: &origintest.Status{Code: "NetStream.Publish.BadName", Description: "no"},
		RefuseConnect: nil,
	}})
	c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: o.RTMP(), App: "live"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var refused *mediatest.StatusError
	err = c.Publish("a")
	if !errors.As(err, &refused) || refused.Code != "NetStream.Publish.BadName" {
		t.Errorf("Publish = %v; want NetStream.Publish.BadName", err)
	}
	o.Behave(origintest.Script{RefuseConnect: &origintest.Status{
		Code: "NetConnection.Connect.Rejected", Redirect: "rtmp://other/live",
	}})
	_, err = mediatest.Dial(t.Context(), mediatest.Target{Addr: o.RTMP(), App: "live"})
	if !errors.As(err, &refused) {
		t.Fatalf("Dial = %v; want a refusal", err)
	}
	ex, _ := refused.Info.Get("ex")
	object, _ := ex.(amf0.Object)
	if to, _ := object.GetString("redirect"); to != "rtmp://other/live" {
		t.Errorf("refusal = %+v; want a redirect", refused.Info)
	}
}

// A forked child holds the port until it calls exec.
func TestRestartWaitsForBusyPort(t *testing.T) {
	o := origintest.Start(t, origintest.Config{})
	addr := o.HTTP()
	o.Kill()
	held, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(10*time.Millisecond, func() { _ = held.Close() })
	o.Restart(t)
	if o.HTTP() != addr {
		t.Errorf("origin restarted at %s; want %s", o.HTTP(), addr)
	}
}
