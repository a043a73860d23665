package proxy_test

import (
	"strings"
	"testing"

	"srsx/proxy"
)

func TestLoopsAreRefused(t *testing.T) {
	mark := proxy.AppendHop(proxy.AppendHop("", "a"), "b")
	if err := proxy.CheckHops(mark, "c"); err != nil || mark != "a,b" {
		t.Errorf("CheckHops(%q, c) = %v; want nil", mark, err)
	}
	for _, bad := range []string{" a , c", "1,2,3,4,5,6,7,8,9", strings.Repeat("x", 5000)} {
		if err := proxy.CheckHops(bad, "c"); proxy.RefusalOf(err).Status != 508 {
			t.Errorf("CheckHops(%.20q) = %v; want a loop", bad, err)
		}
	}
}
