package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/proxy/inet/hostnet"
)

// Peer is a member of the peer group, possibly this one.
type Peer struct {
	Name    string
	System  string // host:port of the system API; empty if unknown
	Cluster string // host:port of the cluster port; empty without Raft
	Gossip  string // host:port
	State   string // alive, failed or left
	Version string
	Voter   bool
	Leader  bool
	Self    bool
	// ServesAlone is -serve-alone. It is known only for this peer.
	ServesAlone bool
}

// Peers checks the quorum and the versions, ports and clocks of the peers.
func Peers(ctx context.Context, peers []Peer) []Finding {
	findings := []Finding{checkVersions(peers)}
	if slices.ContainsFunc(peers, func(p Peer) bool { return p.Voter }) {
		findings = append(findings, checkQuorum(peers))
	}

	var mu sync.Mutex
	var wg sync.WaitGroup
	start := func(check func(context.Context, Peer) Finding, p Peer) {
		wg.Go(func() {
			f := check(ctx, p)
			mu.Lock()
			defer mu.Unlock()
			findings = append(findings, f)
		})
	}
	for _, p := range peers {
		if p.Self || p.State == "left" {
			continue
		}
		start(checkClock, p)
		if p.Cluster != "" {
			start(checkPorts, p)
		}
	}
	wg.Wait()
	slices.SortStableFunc(findings, func(a, b Finding) int { return strings.Compare(a.Check, b.Check) })
	return findings
}

func checkVersions(peers []Peer) Finding {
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
	f := Finding{Check: "versions", Code: Versions, Level: OK, What: strings.Join(all, "; ")}
	if len(by) > 1 {
		f.Level = Warn
		f.Do = "finish the upgrade"
	}
	return f
}

func checkQuorum(peers []Peer) Finding {
	voters := 0
	leader := ""
	members := 0
	var missing []string
	for _, p := range peers {
		if p.State != "left" {
			members++
		}
		if p.Leader {
			leader = p.Name
		}
		if p.Voter {
			voters++
			if p.State != "alive" {
				missing = append(missing, p.Name)
			}
		}
	}
	servesAlone := slices.ContainsFunc(peers, func(p Peer) bool { return p.ServesAlone })
	effect := "new streams cannot be placed"
	if servesAlone {
		effect = "keys and settings cannot be changed"
	}

	needed := voters/2 + 1
	alive := voters - len(missing)
	f := Finding{Check: "quorum", Level: OK, What: fmt.Sprintf("%d of %d voters are alive, %d are needed; %s leads", alive, voters, needed, leader)}
	switch {
	case alive < needed:
		f.Code = NoQuorum
		f.Level = Bad
		f.What = fmt.Sprintf("%d of %d voters are alive, %d are needed: %s", alive, voters, needed, effect)
		f.Do = "start " + strings.Join(missing, ", ") + "; if they are lost for good, see docs/reference/cluster.md, \"A majority is lost for good\""
	case leader == "":
		f.Code = NoQuorum
		f.Level = Bad
		f.What = "there is no leader"
		f.Do = "look for \"leadership changed\" in the logs; the cluster port has to be open between all peers"
	case len(missing) > 0:
		f.Level = Warn
		f.Do = "start " + strings.Join(missing, ", ") + ", or srsx force-leave it if it is lost for good"
	case alive == needed && members > 1 && !servesAlone:
		f.Level = Warn
		f.Do = "add a peer, so that three can vote: now one failure of a voter stops new streams; with only two hosts, set serve-alone: true on both"
	}
	return f
}

// checkPorts dials a peer's cluster port. It infers gossip from the peer's state, because dialing
// that port would log a warning there.
func checkPorts(ctx context.Context, p Peer) Finding {
	check := "ports of " + p.Name
	if err := tryDial(ctx, p.Cluster, 2*time.Second); err != nil {
		level := Bad
		if p.State != "alive" { // checkQuorum reports the impact
			level = Warn
		}
		return Finding{
			Check: check, Code: PortClosed, Peer: p.Name, Level: level, What: "-cluster is not reached from here: " + err.Error(),
			Do: fmt.Sprintf("start %s, or open %s (TCP) between all peers", p.Name, p.Cluster),
		}
	}
	if p.State != "alive" {
		return Finding{
			Check: check, Level: Bad, What: "-cluster accepts connections from here, but -gossip does not find it",
			Do: fmt.Sprintf("open %s (TCP and UDP) between all peers, unless an empty peer runs there and waits for a majority", p.Gossip),
		}
	}
	return Finding{Check: check, Level: OK, What: "-cluster and -gossip are reached from here"}
}

// checkClock compares a peer's clock with the local one, using the HTTP Date header.
func checkClock(ctx context.Context, p Peer) Finding {
	const maxSkew = 2 * time.Second // allows for whole seconds and a busy host
	check := "clock of " + p.Name
	if p.System == "" && p.Gossip == "" {
		return Finding{Check: check, Level: Unknown, What: "is not compared: the address of its system API is not known"}
	}
	if p.System == "" {
		return Finding{Check: check, Level: Unknown, What: "its system API is off"}
	}
	system, _ := hostnet.Bound(p.System)
	if host, known := hostnet.Bound(p.Gossip); known && system.IsLoopback() && !hostnet.Has(host) {
		return Finding{Check: check, Level: Unknown, What: "its system API listens on loopback only"}
	}
	theirs, ours, err := timeAt(ctx, p.System)
	if err != nil {
		return Finding{Check: check, Level: Unknown, What: err.Error(), Do: "open " + p.System + " between the peers, or start " + p.Name}
	}
	if skew := theirs.Add(500 * time.Millisecond).Sub(ours).Abs(); skew > maxSkew {
		return Finding{Check: check, Level: Warn, What: fmt.Sprintf("differs by %s from the local clock", skew.Round(time.Second)), Do: "enable NTP on both hosts (timedatectl)"}
	}
	return Finding{Check: check, Level: OK, What: "agrees with the local clock"}
}

// timeAt returns the time at a system API and the local time at that moment.
func timeAt(ctx context.Context, addr string) (theirs, ours time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // no secret is sent, and only the time is read
	}}
	err = errors.New("its system API is not reached from here")
	for _, scheme := range []string{"http", "https"} { // it may accept only one
		request, urlErr := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+addr+"/livez", http.NoBody)
		if urlErr != nil {
			return theirs, ours, urlErr
		}
		start := time.Now()
		response, doErr := client.Do(request)
		if doErr != nil {
			continue
		}
		_ = response.Body.Close()
		ours = start.Add(time.Since(start) / 2)
		theirs, err = http.ParseTime(response.Header.Get("Date"))
		if err == nil {
			return theirs, ours, nil
		}
		err = errors.New("its system API reports no time")
	}
	return theirs, ours, err
}
