package demo

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"strconv"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/lb"
)

const (
	loopback   = "127.0.0.1"
	systemPort = 12025
	configFile = "srsx.yaml"

	originCount = 3
	maxDemos    = 20 // that find a port for RTSP by themselves

	// The user's clients connect to the first peer, and would have to reconnect if it were killed.
	// So it never stays the leader.
	firstPeer = "peer1"
)

func otherPeers() []string { return []string{"peer2", "peer3"} }

// settings is the configuration of all peers, without the list of origins. With the long place-timeout, a
// stream also outlives a user that kills two peers and its origin at once. With raft-multiplier, a busy
// machine causes no election; the peers still notice a killed leader at once.
const settings = `bootstrap-expect: 3
place-timeout: 30s
raft-multiplier: 3
slow-start: 0s
channels:
  - {name: live/channel, inputs: [live/mine, live/demo], on_demand: true}
origins:
`

// listener is a port of the first peer, with the default of "srsx agent".
type listener struct {
	flag, serves string
	host         string // empty: all addresses
	port         int
}

func firstListeners() []listener {
	return []listener{
		{"rtmp", "RTMP", "", 11935},
		{"http", "the player page, HTTP-FLV, HTTP-TS and HLS", "", 18080},
		{"system-api", "the console and the commands", loopback, systemPort},
		{"api", "WHIP, WHEP and SRS's HTTP API", "", 11985},
		{"rtc", "WebRTC media", "", 18000},
		{"srt", "SRT", "", 20080},
		{"rtsp", "RTSP", "", 18554},
	}
}

// layout says which processes run, and at which ports.
type layout struct {
	servers []*server // in the order of their start
	rtmp    []string  // host:port of each peer, from the first
	system  []string  // the same for the system API
	config  string    // YAML
}

// newLayout fails if a port of the first peer is busy. The demo would otherwise send its clips and commands to another program.
func newLayout(ctx context.Context, args *cli.Context) (*layout, error) {
	firstFlags := []string{"-role", "both"} // it makes RTSP, which the origins lack
	for _, l := range firstListeners() {
		port := args.Int(l.flag)
		if !lb.IsStandard.Includes(l.flag) && l.host == "" && !args.IsSet(l.flag) { // a script may name only the standard ports
			for last := port + maxDemos; port < last && checkFree(ctx, ":"+strconv.Itoa(port)) != nil; {
				port++
			}
			_ = args.Set(l.flag, strconv.Itoa(port)) // the flag exists
		}

		if port < 1 || port > math.MaxUint16 {
			return nil, command.UsageErrorf("-%s %d is not a port", l.flag, port)
		}

		addr := net.JoinHostPort(l.host, strconv.Itoa(port))
		err := checkFree(ctx, addr)
		if err != nil {
			return nil, fmt.Errorf("the demo needs port %d: %w; stop the program that has it, "+
				"such as another srsx, or choose a port with srsx demo -%s PORT", port, err, l.flag)
		}

		firstFlags = append(firstFlags, "-"+l.flag, addr)
	}

	ports := freePorts{args: args, last: 21000 + rand.IntN(10000)}
	l := &layout{config: settings, rtmp: []string{local(args.Int("rtmp")), ports.next(ctx), ports.next(ctx)}}
	l.system = []string{local(args.Int("system-api")), ports.next(ctx), ports.next(ctx)}

	for i := range originCount {
		name := fmt.Sprint("origin-", i+1)
		rtmp := ports.next(ctx)
		http := ports.next(ctx)
		l.servers = append(l.servers, &server{name: name, addr: http, args: []string{originCommand, rtmp, http}})
		l.config += fmt.Sprintf("  - {id: %s, kind: generic, address: %s, rtmp: [%q], http: [%q]}\n", name, loopback, rtmp, http)
	}

	seed := ports.next(ctx)
	l.addPeer(firstPeer, seed, ports.next(ctx), firstFlags)
	for i, name := range otherPeers() {
		l.addPeer(name, ports.next(ctx), ports.next(ctx), []string{
			"-rtmp", l.rtmp[i+1], "-system-api", l.system[i+1], "-http", ports.next(ctx),
			"-api", "off", "-rtc", "off", "-srt", "off", "-join", seed,
		})
	}

	return l, nil
}

func (l *layout) addPeer(name, gossip, cluster string, flags []string) {
	args := []string{"agent", "-node", name, "-data-dir", name, "-config", configFile, "-gossip", gossip, "-cluster", cluster}
	l.servers = append(l.servers, &server{name: name, addr: gossip, args: append(args, flags...)})
}

// freePorts finds ports on loopback. They lie below the ephemeral range, so that no outgoing connection
// takes the port of a process that was killed.
type freePorts struct {
	args *cli.Context // has the ports of the first peer
	last int
}

// next returns host:port. If no port is free, the process that gets it reports the reason.
func (p *freePorts) next(ctx context.Context) string {
	const firstEphemeral = 32768

	for {
		p.last++
		isFree := checkFree(ctx, local(p.last)) == nil
		for _, l := range firstListeners() {
			isFree = isFree && p.args.Int(l.flag) != p.last
		}

		if isFree || p.last >= firstEphemeral {
			return local(p.last)
		}
	}
}

// checkFree tries a port with TCP and UDP.
func checkFree(ctx context.Context, addr string) error {
	tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer tcp.Close()

	udp, err := new(net.ListenConfig).ListenPacket(ctx, "udp", addr)
	if err != nil {
		return err
	}

	return udp.Close()
}

func local(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }
