package origintest_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/handshake"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// documentOf converts an AMF0 object, so that tests can read it like JSON.
func documentOf(object amf0.Object) document {
	d := document{}
	for _, entry := range object {
		switch value := entry.Value.(type) {
		case amf0.Object:
			d[entry.Key] = map[string]any(documentOf(value))
		case amf0.ECMAArray:
			d[entry.Key] = map[string]any(documentOf(amf0.Object(value)))
		default:
			d[entry.Key] = value
		}
	}
	return d
}

// requireCodes checks the names and codes of the next statuses.
func requireCodes(t *testing.T, c *mediatest.Client, want ...string) {
	t.Helper()
	must(t, c.SetDeadline(time.Now().Add(waittest.Timeout)))
	var got []string
	for len(got) < len(want) {
		m, err := c.ReadMessage()
		must(t, err)
		command, err := mediatest.ParseCommand(m)
		if err != nil {
			continue
		}
		code, ok := command.Object(1).GetString("code")
		if ok {
			got = append(got, command.Name+" "+code)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("statuses = %q; want %q", got, want)
	}
}

func requireClosed(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		t.Fatalf("error = %v; want a closed connection", err)
	}
}

// answering returns the host:port of an HTTP server with one answer.
func answering(t *testing.T, body string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestConnectResult(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		info := documentOf(o.dial(t).ConnectInfo)
		equal(t, "level", info.at("level"), "status")
		equal(t, "code", info.at("code"), "NetConnection.Connect.Success")
		equal(t, "objectEncoding", info.at("objectEncoding"), 0.0)
		equal[any](t, "srs_version", info.at("data.srs_version"), o.version)
		requireType[string](t, info, "data.srs_server_ip", "data.srs_id")
		requireType[float64](t, info, "data.srs_pid")
	})
}

func TestPingIsAnsweredBeforeConnect(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		conn, err := net.Dial("tcp", o.rtmp)
		must(t, err)
		defer conn.Close()
		_, _, err = handshake.DoClient(conn, false, false)
		must(t, err)
		ping(t, mediatest.NewConn(conn))
	})
}

func TestClientAddressMayPrecedeTheHandshake(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: o.rtmp, App: "live", Prefix: []byte{0xf3, 0, 4, 192, 0, 2, 7}})
		must(t, err)
		must(t, c.Publish("cam"))
	})
}

func TestStatusesOfPublishAndUnpublish(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		c := o.dial(t)
		must(t, c.WriteCommand(false, "releaseStream", 2.0, nil, "cam"))
		must(t, c.WriteCommand(false, "FCPublish", 3.0, nil, "cam"))
		must(t, c.WriteCommand(false, "createStream", 4.0, nil))
		must(t, c.WriteCommand(true, "publish", 5.0, nil, "cam", "live"))
		requireCodes(t, c, "onFCPublish NetStream.Publish.Start", "onStatus NetStream.Publish.Start")
		must(t, c.WriteCommand(false, "FCUnpublish", 6.0, nil, "cam"))
		requireCodes(t, c, "onFCUnpublish NetStream.Unpublish.Success", "onStatus NetStream.Unpublish.Success")
	})
}

func TestStatusesOfPlay(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		c := o.dial(t)
		must(t, c.WriteCommand(false, "createStream", 2.0, nil))
		must(t, c.WriteCommand(true, "play", 3.0, nil, "cam"))
		requireCodes(t, c, "onStatus NetStream.Play.Reset", "onStatus NetStream.Play.Start")
	})
}

func TestSecondPublisherIsClosedWithoutStatus(t *testing.T) {
	contract(t, exact, func(t *testing.T, o subject) {
		first := o.publish(t, "cam")
		second := o.dial(t)
		err := second.Publish("cam")
		if !o.since("5.0.212", "6.0.123") { // earlier versions send NetStream.Publish.Start first
			must(t, err)
			_, err = second.NextTag()
		}
		requireClosed(t, err)
		first.send(t, 1)
	})
}

func TestDeniedPlayerGetsStartAndNoMedia(t *testing.T) {
	s := setup{
		imitation: origintest.Config{Script: origintest.Script{DenyPlay: true}},
		vhost:     "http_hooks { enabled on; on_play http://" + answering(t, "1") + "/; }",
	}
	contract(t, s, func(t *testing.T, o subject) {
		o.publish(t, "cam").send(t, 5)
		if o.since("7.0.205", "8.0.34") { // these versions ask the hook before they answer
			requireClosed(t, o.dial(t).Play("cam"))
			return
		}

		_, _, err := o.play(t, "cam").NextFrame()
		requireClosed(t, err)
	})
}

func TestRedirectFollowsPlayStart(t *testing.T) {
	const other = "rtmp://127.0.0.1:1/live" // no client follows it
	redirect := &origintest.Status{Code: "NetConnection.Connect.Rejected", Redirect: other}
	coworker := answering(t, `{"code":0,"data":{"origin":{"ip":"127.0.0.1","port":1}}}`)
	s := setup{
		imitation: origintest.Config{Script: origintest.Script{RefusePlay: redirect}},
		vhost:     "cluster { mode local; origin_cluster on; coworkers " + coworker + "; }",
	}
	contract(t, s, func(t *testing.T, o subject) {
		_, _, err := o.play(t, "cam").NextFrame()
		var refused *mediatest.StatusError
		if !errors.As(err, &refused) {
			t.Fatalf("NextFrame = %v; want a status", err)
		}
		equal(t, "code", refused.Code, redirect.Code)
		equal(t, "ex.code", documentOf(refused.Info).at("ex.code"), 302.0)
		equal(t, "ex.redirect", documentOf(refused.Info).at("ex.redirect"), other)
	})
}

func TestPlayerWaitsForPublishers(t *testing.T) {
	contract(t, listing, func(t *testing.T, o subject) {
		player := o.play(t, "cam?token=x")
		o.awaitListed(t)
		for range 2 {
			e := o.publish(t, "cam?token=y")
			e.send(t, 20)
			for want := range 20 {
				number, _ := nextFrame(t, player.NextTag)
				equal(t, "frame", number, want)
			}
			e.Close()
			waittest.Eventually(t, "the publisher has left", func() bool { return o.awaitListed(t).at("publish.active") == false })
		}
	})
}

func TestPlayerStartsAtTheLastKeyframe(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		o.publish(t, "cam").send(t, 60)
		number, _ := nextFrame(t, o.play(t, "cam").NextTag)
		equal(t, "first frame", number, 50)
	})
}

func TestPlayerWithoutGOPCacheStartsAtTheNextFrame(t *testing.T) {
	contract(t, setup{imitation: origintest.Config{NoGOPCache: true}}, func(t *testing.T, o subject) {
		e := o.publish(t, "cam")
		e.send(t, 60)
		player := o.play(t, "cam")
		e.send(t, 20)
		number, _ := nextFrame(t, player.NextTag)
		equal(t, "first frame", number, 60)
	})
}

func TestTimestampsOfAPlayerStartNearZero(t *testing.T) {
	contract(t, setup{imitation: origintest.Config{ZeroTime: true}}, func(t *testing.T, o subject) {
		o.publish(t, "cam").send(t, 60)
		player := o.play(t, "cam")
		for _, want := range []uint32{10, 50, 90} {
			_, frame := nextFrame(t, player.NextTag)
			equal(t, "timestamp", frame.Timestamp, want)
		}
	})
}
