package rtsp_test

import (
	"context"
	"testing"

	"srsx/proxy"
	"srsx/proxy/rtsp"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/rtsptest"
)

// annasOpener opens sessions that take only Anna's password.
type annasOpener struct{ proxy.Opener }

func (o annasOpener) Open(ctx context.Context, r proxy.Request) (proxy.Session, error) {
	session, err := o.Opener.Open(ctx, r)

	return annasSession{session}, err
}

type annasSession struct{ proxy.Session }

func (annasSession) AddLogin(_ context.Context, login string) error {
	if login != "anna:a" {
		return proxy.ErrForbidden
	}

	return nil
}

func TestSessionJudgesAPasswordThatFollowsAChallenge(t *testing.T) {
	for login, mayPublish := range map[string]bool{"anna:a": true, "bella:b": false} {
		s, _ := startPlainSite(t)
		server := rtsp.NewServer(rtsp.Config{Opener: annasOpener{s.Router}, NodeID: "peer", Log: s.Logger})

		encoder := rtsptest.Dial(t, s.Serve(t, listen.Config{}, server.Serve))
		if encoder.Publish("live/locked") == nil {
			t.Fatal("the origin asks for no password")
		}

		encoder.Login = login
		if err := encoder.Publish("live/locked"); (err == nil) != mayPublish {
			t.Errorf("%s gets %v", login, err)
		}
	}
}
