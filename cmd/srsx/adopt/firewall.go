package adopt

import (
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/inet"
)

// firewall returns rules for nft -f by which only the peers reach the ports of an origin on another host. The server's
// own rules cannot do that: they leave out its API, and SRS believes X-Forwarded-For from any host.
func (p *plan) firewall() string {
	const rules = `# Written by srsx adopt: only the peers may use this origin. Load it with nft -f, also after each boot.
table inet srsx_adopted
delete table inet srsx_adopted

table inet srsx_adopted {
	chain input {
		type filter hook input priority filter
		iif lo accept
%s		meta l4proto { tcp, udp } th dport { %s } drop
	}
}
`

	var accepted strings.Builder
	for _, network := range p.peers[1:] { // loopback is accepted already
		family := "ip"
		if network.Addr().Is6() {
			family = "ip6"
		}

		fmt.Fprintf(&accepted, "\t\t%s saddr %s accept\n", family, networkTexts(inet.Networks{network})[0])
	}

	return fmt.Sprintf(rules, &accepted, strings.Join(slices.Sorted(slices.Values(p.originPorts)), ", "))
}
