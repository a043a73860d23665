package adopt

import (
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
)

// note is something that the peer does not take over.
type note struct {
	Level level  `json:"level"`
	What  string `json:"what"`
	Do    string `json:"do"`

	IsUsual bool `json:"usual,omitempty"` // nearly every file of the product has it
}

type level string

const (
	mayOpen   level = "danger"     // a client may get in that was refused, or that the peer would refuse
	mayBreak  level = "change"     // a client may stop working
	oneOrigin level = "one-origin" // it matters only with a second origin
)

func (p *plan) danger(what, do string) { p.addNote(note{Level: mayOpen, What: what, Do: do}) }
func (p *plan) note(what, do string)   { p.addNote(note{Level: mayBreak, What: what, Do: do}) }
func (p *plan) tie(what, do string)    { p.addNote(note{Level: oneOrigin, What: what, Do: do}) }

// usual adds a note that follows from the product's defaults. The report has it after the others.
func (p *plan) usual(of level, what, do string) {
	p.addNote(note{Level: of, What: what, Do: do, IsUsual: true})
}

func (p *plan) addNote(n note) {
	if !slices.Contains(p.notes, n) {
		p.notes = append(p.notes, n)
	}
}

// noteSidePort names a port at which clients get or send media without the peer.
func (p *plan) noteSidePort(name string, addresses ...string) {
	p.danger(name+" clients stay at "+p.product+", "+strings.Join(addresses, " and ")+
		". The peer's keys, rules and hooks do not apply there. They have no failover, and reach only the streams of that origin.",
		"Turn it off if you do not use it. Otherwise guard it by your firewall, or move those clients to a port of the peer.")
}

var localURL = regexp.MustCompile(`(?m)^[^#\n]*\b(\w+://(?:127\.0\.0\.1|localhost)(?::\d+)?)/`)

// noteTheHost adds what is the same for all products.
func (p *plan) noteTheHost() {
	isChanged := func(name string) bool {
		return slices.ContainsFunc(p.variables, func(change string) bool { return change == "unset "+name || strings.HasPrefix(change, name+"=") })
	}
	if kept := slices.DeleteFunc(p.inherited, isChanged); len(kept) > 0 {
		p.danger("The copy lacks these variables: "+strings.Join(kept, ", ")+".", "Set them at every origin, or it runs with the defaults.")
	}

	for _, flag := range lb.OverTCP.Names() {
		if p.hasPlainPort[flag] && len(p.tlsPorts[flag]) > 0 {
			p.danger("The peer also takes clients without TLS at "+strings.Join(p.tlsPorts[flag], ", ")+".",
				"If other hosts cannot reach the plain port today, add "+flag+" to tls-only in the peer's file.")
		}
	}

	ports := strings.Join(p.originPorts, ", ")
	if p.originIP.IsLoopback() {
		p.usual(mayOpen, "Each program on this host can use the peer's commands at port 12025, and reach the origin past the peer at "+ports+".",
			"If you do not trust them all, set token and register-token in the peer's file, and give the origin a host of its own.")
	} else {
		p.danger("The origin listens at "+p.originIP.String()+", ports "+ports+". The peer's keys, rules and hooks do not apply there.",
			"Let only the peers reach this origin. -firewall FILE writes the rules; load them at that host with nft -f FILE.")
	}

	if found := localURL.FindStringSubmatch(p.file.whole()); found != nil && !p.originIP.IsLoopback() {
		p.note("The origin's file has addresses such as "+found[1]+", which now mean the origin's own host.", "Change those that lead to your application.")
	}
	if len(p.certs) > 0 {
		p.note("The peer now reads the certificate and its key: "+strings.Join(slices.Compact(slices.Concat(p.certs, p.keys)), ", ")+".",
			"Let the user srsx read them. The service cannot read /home or /root.")
	}

	p.usual(oneOrigin, "adopt cannot see your firewall, or the programs that read the server's folders, its log or its API.", "Set those up for each origin.")
}
