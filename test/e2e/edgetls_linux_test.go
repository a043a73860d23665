//go:build full

package e2e

import (
	"strings"
	"testing"

	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

func TestEachAddressOfAnUpstreamIsVerifiedAgainstItsName(t *testing.T) {
	t.Parallel()

	ca := tlstest.NewCA(t)
	lan := netns.New(t)
	right, wrong, rented := lan.Host(t), lan.Host(t), lan.Host(t)
	lan.Name(t, "proxy.test", right.IP(), wrong.IP())

	proxy := peertest.Start(t, peertest.Options{Host: right, Flags: []string{"-cert", issueFor(t, ca, "proxy.test"), "-tls-only", "rtmp,http,api"}})
	peertest.Start(t, peertest.Options{Host: wrong, Node: "other", Flags: []string{"-cert", issueFor(t, ca, wrong.IP())}})
	origintest.Start(t, origintest.Config{Register: proxy.Register(), Host: lan.Host(t)})
	proxy.AwaitOrigins(t, 1)

	edge := peertest.Start(t, peertest.Options{
		Host: rented, Node: "edge", Flags: strings.Fields("-role edge -upstream tls://proxy.test -origin-ttl 3s -upstream-ca " + ca.File),
	})
	waittest.Eventually(t, "the address without the name is down", func() bool { return edge.Origins(t)["proxy.test@"+wrong.IP()].State == "down" })

	to := live(edge.RTMP)
	to.From = rented
	if err := publishOnce(t, to, "cam"); err != nil {
		t.Error(err)
	}
}
