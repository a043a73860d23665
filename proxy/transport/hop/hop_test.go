package hop_test

import (
	"strings"
	"testing"

	"srsx/proxy"
	"srsx/proxy/transport/hop"
)

func TestLoopsAreRefused(t *testing.T) {
	mark := hop.Append(hop.Append("", "a"), "b")
	if err := hop.Check(mark, "c"); err != nil || mark != "a,b" {
		t.Errorf("Check(%q, c) = %v; want nil", mark, err)
	}
	for _, bad := range []string{" a , c", "1,2,3,4,5,6,7,8,9", strings.Repeat("x", 5000)} {
		if err := hop.Check(bad, "c"); proxy.RefusalOf(err).Status != 508 {
			t.Errorf("Check(%.20q) = %v; want a loop", bad, err)
		}
	}
}
