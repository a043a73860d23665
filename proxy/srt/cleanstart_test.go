package srt_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/media/ts"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/routing"
	"srsx/proxy/srt"
	"srsx/proxy/srt/wire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/srttest"
)

type sameDialect kind.Dialect

func (d sameDialect) Of(lb.Origin) kind.Profile { return kind.Profile{Dialect: kind.Dialect(d)} }

func TestOnlyTheNextSRSMissesTheRestOfAGOP(t *testing.T) {
	t.Parallel()

	payload := slices.Concat(mediatest.TSTables(256), []byte{ts.SyncByte, 1, 0, 0x10}, make([]byte, ts.PacketSize-4))

	for isSRS, dialect := range map[bool]kind.Dialect{true: srs.Kind{}.Dialect(kind.Identity{}), false: {}} {
		old, next := startOrigin(t, script{}), startOrigin(t, script{})
		s := serve(t, "", routing.Config{}, srt.Config{JoinTime: time.Hour, Profiles: sameDialect(dialect)}, old)
		c := s.callPlain(t, 1, srttest.Publish("live/cam"))
		if err := s.Balancer.Register(t.Context(), lb.Registration{Origin: next.origin()}); err != nil {
			t.Fatal(err)
		}

		go func() { _ = s.Balancer.Move(t.Context(), cam, next.id()) }()
		h, from := next.hello()
		next.send(wire.AppendControl(nil, wire.ControlNak, 900, h.SocketID, 5000), from)
		c.awaitPacket(func(p []byte) bool { return wire.IsA(p, wire.ControlNak) })

		c.send(append(data(c.peer, 5000, 0)[:wire.HeaderSize], payload...))
		oldHasIt := bytes.HasSuffix(old.packet().p, payload)
		nextHasIt := bytes.HasSuffix(next.packet().p, payload)
		if !oldHasIt || nextHasIt == isSRS {
			t.Errorf("SRS: %t; the old origin got the picture: %t, and the next: %t", isSRS, oldHasIt, nextHasIt)
		}
	}
}
