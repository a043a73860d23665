// Package doctor looks at what a peer needs of its host and of its company, and
// says what to do about what is missing.
package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/proxy/hostnet"
)

// Level says how much a [Finding] matters.
type Level string

// The levels: all is well, something will hurt under load or soon, something does
// not work, nobody could look.
const (
	OK      Level = "ok"
	Warn    Level = "warn"
	Bad     Level = "bad"
	Unknown Level = "unknown"
)

// Finding is what one look found.
type Finding struct {
	Check string `json:"check"`
	Level Level  `json:"level"`
	What  string `json:"what"`
	Do    string `json:"do,omitempty"` // empty: nothing
}

// Needs is what a peer wants of its host.
type Needs struct {
	Files  uint64 // descriptors for all the connections that its limits allow
	Buffer int    // bytes that a UDP socket asks for; 0: it has none
}

// Peer is one of those that share the state, this one included.
type Peer struct {
	Name    string
	System  string // host:port of its system API; empty: not known
	Cluster string // host:port at which the others agree with it; empty: they do not
	Gossip  string // host:port at which they find it
	State   string // alive, failed or left
	Version string
	Voter   bool
	Leader  bool
	Self    bool
}

// Listener finds out whether a TCP listener of this host takes connections.
func Listener(ctx context.Context, flag, addr string) Finding {
	check := "port " + flag
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", local(addr))
	if err != nil {
		return Finding{
			check, Bad, fmt.Sprintf("%s takes no connection: %v", addr, err),
			"look for a local firewall, and for a peer that has no descriptors left",
		}
	}
	_ = conn.Close()
	return Finding{Check: check, Level: OK, What: addr + " takes connections"}
}

// Bound tells of a UDP port of this process. Only a client can find out whether it is reached.
func Bound(flag, addr string) Finding {
	return Finding{Check: "port " + flag + "/udp", Level: OK, What: addr + " is open on this host"}
}

// local is an address of this host at which a listener is reached.
func local(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return addr
}

// Free finds out whether a peer that is not running could listen by TCP.
func Free(ctx context.Context, flag, addr string) Finding {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	return free("port "+flag, "ss -ltnp", flag, addr, ln, err)
}

// FreeUDP finds out the same for UDP.
func FreeUDP(ctx context.Context, flag, addr string) Finding {
	conn, err := new(net.ListenConfig).ListenPacket(ctx, "udp", addr)
	return free("port "+flag+"/udp", "ss -lunp", flag, addr, conn, err)
}

// free judges what came of an attempt to listen; lists is the command that shows who does.
func free(check, lists, flag, addr string, opened io.Closer, err error) Finding {
	_, port, _ := net.SplitHostPort(addr)
	switch {
	case err == nil:
		_ = opened.Close()
		return Finding{Check: check, Level: OK, What: addr + " is free"}
	case errors.Is(err, fs.ErrPermission):
		return Finding{check, Bad, err.Error(), "give the unit CAP_NET_BIND_SERVICE, see docs/deploy, or -" + flag + " a port from 1024 on"}
	default:
		return Finding{check, Bad, err.Error(), fmt.Sprintf("%s 'sport = :%s' says who has it; end that, or give another -%s", lists, port, flag)}
	}
}

// Company looks at the quorum, the versions, the ports and the clocks of peers.
func Company(ctx context.Context, peers []Peer) []Finding {
	findings := []Finding{versions(peers)}
	if slices.ContainsFunc(peers, func(p Peer) bool { return p.Voter }) {
		findings = append(findings, quorum(peers))
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	look := func(at func(context.Context, Peer) Finding, p Peer) {
		asking.Go(func() {
			f := at(ctx, p)
			mu.Lock()
			defer mu.Unlock()
			findings = append(findings, f)
		})
	}
	for _, p := range peers {
		if p.Self || p.State == "left" {
			continue
		}
		look(clock, p)
		if p.Cluster != "" {
			look(reach, p)
		}
	}
	asking.Wait()
	slices.SortStableFunc(findings, func(a, b Finding) int { return strings.Compare(a.Check, b.Check) })
	return findings
}

func versions(peers []Peer) Finding {
	by := make(map[string][]string)
	for _, p := range peers {
		if p.State == "alive" {
			by[p.Version] = append(by[p.Version], p.Name)
		}
	}
	var all []string
	for version, names := range by {
		slices.Sort(names)
		all = append(all, version+" at "+strings.Join(names, ", "))
	}
	slices.Sort(all)
	f := Finding{Check: "versions", Level: OK, What: strings.Join(all, "; ")}
	if len(by) > 1 {
		f.Level, f.Do = Warn, "finish the upgrade: until then the cluster writes what the oldest of them reads"
	}
	return f
}

func quorum(peers []Peer) Finding {
	voters, leader := 0, ""
	var away []string
	for _, p := range peers {
		if p.Leader {
			leader = p.Name
		}
		if p.Voter {
			voters++
			if p.State != "alive" {
				away = append(away, p.Name)
			}
		}
	}
	needed, there := voters/2+1, voters-len(away)
	f := Finding{Check: "quorum", Level: OK, What: fmt.Sprintf("%d of %d voters are there, %d are needed; %s leads", there, voters, needed, leader)}
	switch {
	case there < needed:
		f.Level, f.What = Bad, fmt.Sprintf("%d of %d voters are there, %d are needed: nothing new is decided", there, voters, needed)
		f.Do = "start " + strings.Join(away, ", ") + "; if they are lost for good, see docs/operations.md, \"A majority is lost for good\""
	case leader == "":
		f.Level, f.What, f.Do = Bad, "no peer leads", "look for \"leadership changed\" in the logs; the cluster port has to be open between all peers"
	case len(away) > 0:
		f.Level, f.Do = Warn, "start "+strings.Join(away, ", ")+", or srsx force-leave it if it is lost for good"
	case there == needed && voters > 1:
		f.Level, f.Do = Warn, "add a peer: the loss of any one would stop decisions"
	}
	return f
}

// reach finds out whether the cluster port of a peer is reached from here. How gossip fares
// is in the peer's state: to try its port would leave a warning in the log there.
func reach(ctx context.Context, p Peer) Finding {
	check := "ports of " + p.Name
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.Cluster)
	if err != nil {
		level := Bad
		if p.State != "alive" { // what that means for the cluster is said of the quorum
			level = Warn
		}
		return Finding{
			check, level, "-cluster is not reached from here: " + err.Error(),
			fmt.Sprintf("start %s, or open %s (TCP) between all peers", p.Name, p.Cluster),
		}
	}
	_ = conn.Close()
	if p.State != "alive" {
		return Finding{
			check, Bad, "-cluster takes connections from here, but -gossip does not find it",
			fmt.Sprintf("open %s (TCP and UDP) between all peers", p.Gossip),
		}
	}
	return Finding{Check: check, Level: OK, What: "-cluster and -gossip are reached from here"}
}

// clock compares the clock of a peer with the one here, as far as the whole
// seconds of HTTP tell.
func clock(ctx context.Context, p Peer) Finding {
	const most = 2 * time.Second // what HTTP rounds off, and what a busy host takes
	check := "clock of " + p.Name
	if p.System == "" {
		return Finding{Check: check, Level: Unknown, What: "its system API is off"}
	}
	system, _ := hostnet.Bound(p.System)
	if host, known := hostnet.Bound(p.Gossip); known && system.IsLoopback() && !hostnet.Has(host) {
		return Finding{Check: check, Level: Unknown, What: "its system API listens on loopback only"}
	}
	theirs, ours, err := timeAt(ctx, p.System)
	if err != nil {
		return Finding{check, Unknown, err.Error(), "open " + p.System + " between the peers, or start " + p.Name}
	}
	if skew := theirs.Add(500 * time.Millisecond).Sub(ours).Abs(); skew > most {
		return Finding{check, Warn, fmt.Sprintf("differs by %s from the one here", skew.Round(time.Second)), "have both hosts follow NTP (timedatectl)"}
	}
	return Finding{Check: check, Level: OK, What: "agrees with the one here"}
}

// timeAt returns the time at a system API, and the time here when it was told.
func timeAt(ctx context.Context, addr string) (theirs, ours time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // no secret is sent, and only the time is read
	}}
	err = errors.New("its system API is not reached from here")
	for _, scheme := range []string{"http", "https"} { // it may take only one of them
		request, invalid := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+addr+"/livez", http.NoBody)
		if invalid != nil {
			return theirs, ours, invalid
		}
		asked := time.Now()
		response, refused := client.Do(request)
		if refused != nil {
			continue
		}
		_ = response.Body.Close()
		ours = asked.Add(time.Since(asked) / 2)
		if theirs, err = http.ParseTime(response.Header.Get("Date")); err == nil {
			return theirs, ours, nil
		}
		err = errors.New("its system API tells no time")
	}
	return theirs, ours, err
}
