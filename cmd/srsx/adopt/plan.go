package adopt

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet"
)

// plan is all that the switch takes.
type plan struct {
	options
	versions

	product   string // SRS or MediaMTX
	table     table
	assumed   string // the versions, in words
	file      *source
	variables []string // changes of the server's environment, as NAME=VALUE or "unset NAME"
	inherited []string // the names of the variables that it reads
	unknown   []given  // keys and variables that the table lacks
	notes     []note

	hasNewSecrets bool // the copy has passwords that the file lacks

	// The peer.
	listeners     map[string][]string  // by flag
	taken         map[string][]address // the same, as the server had them
	tlsPorts      map[string][]string  // those of them with TLS
	hasPlainPort  map[string]bool      // by flag
	certs, keys   []string
	settings      fields
	vhosts        []string
	publish, play []rule
	hooks         fields
	origin        fields // the server's entry, without id and address

	usedPorts   map[uint16]bool
	originPorts []string // to which the server moves
}

// rule is an entry of the section access. Without from and deny, it admits all clients.
type rule struct {
	match string // patterns with spaces between them
	from  inet.Networks
	deny  bool
}

var (
	yamlLine  = regexp.MustCompile(`(?m)^\s*\w+:(\s|$)`)
	nginxText = regexp.MustCompile(`(?m)^\s*(worker_processes\s|(events|server|application\s+\S+|(rtmp|http)\s*\{\s*server)\s*\{)`)
	number    = regexp.MustCompile(`\b\d{5}\b`)
)

func newPlan(o options) (*plan, error) {
	if !o.hasFile {
		return planWithoutFile(o)
	}

	file, err := readSource(o.path)
	if err != nil {
		return nil, err
	}

	return planFor(o, file)
}

func planFor(o options, file *source) (p *plan, err error) {
	if nginxText.MatchString(file.text) {
		return nil, fmt.Errorf(`%s is a file of nginx, which adopt does not read. See "From nginx-rtmp" in guides/adopt.md of the manual for the steps by hand`, o.path)
	}

	p = &plan{
		options: o, file: file, variables: []string{}, notes: []note{},
		listeners: make(map[string][]string), hasPlainPort: make(map[string]bool), usedPorts: make(map[uint16]bool),
		taken: make(map[string][]address), tlsPorts: make(map[string][]string),
	}
	p.reservePorts(file.text)

	ext := strings.ToLower(filepath.Ext(o.path))
	if ext == ".yml" || ext == ".yaml" || (ext != ".conf" && yamlLine.MatchString(file.text)) {
		err = p.adoptMediaMTX()
	} else {
		err = p.adoptSRS()
	}
	if err != nil {
		return nil, err
	}

	err = p.judgeUnknown()
	if err != nil {
		return nil, err
	}

	p.noteTheHost()

	return p, nil
}

// reservePorts keeps the origin away from every port that a text may name.
func (p *plan) reservePorts(text string) {
	for _, digits := range number.FindAllString(text, -1) {
		if port, err := strconv.ParseUint(digits, 10, 16); err == nil {
			p.usedPorts[uint16(port)] = true
		}
	}
}

// movedPort returns the origin's new port for an old address.
func (p *plan) movedPort(old address) string {
	port := p.freePort(old)
	p.originPorts = append(p.originPorts, port)

	return port
}

// freePort returns an unused port that resembles an old one: 1935 becomes 21935. It starts below 32768, where
// Linux's ephemeral ports begin.
func (p *plan) freePort(old address) string {
	port := 20000 + old.port%10000
	if old.port < 12000 {
		port = 20000 + old.port
	}

	for p.usedPorts[port] {
		port++
	}
	p.usedPorts[port] = true

	return strconv.Itoa(int(port))
}

// atOrigin returns the address at which the moved server listens.
func (p *plan) atOrigin(port string) string { return net.JoinHostPort(p.originIP.String(), port) }

// address is where a server listens.
type address struct {
	host   string // empty: all addresses
	port   uint16
	isIPv6 bool // as it was written
}

func parseAddress(text string) (address, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host = ""
		port = text
	}

	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return address{}, fmt.Errorf("%.64q is not a port or ip:port", text)
	}

	ip, _ := netip.ParseAddr(host)
	if ip.IsUnspecified() {
		host = ""
	}

	return address{host: host, port: uint16(n), isIPv6: ip.Is6()}, nil
}

func (a address) String() string {
	return strings.TrimPrefix(net.JoinHostPort(a.host, strconv.Itoa(int(a.port))), ":")
}

// listen makes the peer take over addresses at which clients use no TLS.
func (p *plan) listen(flag string, addresses ...address) {
	p.addListeners(flag, addresses)
	p.hasPlainPort[flag] = true
}

// listenTLS makes the peer take over addresses with their certificate.
func (p *plan) listenTLS(flag, cert, key string, addresses ...address) error {
	cert = p.resolve(cert)
	key = p.resolve(key)
	for _, file := range []string{cert, key} {
		_, err := os.Stat(file)
		if err != nil {
			return fmt.Errorf("certificate: %w; -dir names the folder in which %s starts", err, p.product)
		}
	}

	p.addListeners(flag, addresses)
	if !slices.Contains(p.certs, cert) {
		p.certs = append(p.certs, cert)
		p.keys = append(p.keys, key)
	}

	for _, a := range addresses {
		p.tlsPorts[flag] = appendNew(p.tlsPorts[flag], a.String())
	}

	return nil
}

func (p *plan) addListeners(flag string, addresses []address) {
	p.taken[flag] = append(p.taken[flag], addresses...)
	for _, a := range addresses {
		p.usedPorts[a.port] = true
		if a.port < 1024 {
			p.note(fmt.Sprintf("The service srsx may not open port %d.", a.port),
				`Before you switch, give it CAP_NET_BIND_SERVICE. See "Ports below 1024" in deploy/README.md of the manual.`)
		}

		if !slices.Contains(p.listeners[flag], a.String()) {
			p.listeners[flag] = append(p.listeners[flag], a.String())
		}
	}
}

// listenRTC takes over the port of WebRTC's media, unless the peer has it for TCP. Clients learn it from each answer.
func (p *plan) listenRTC(udp address) {
	var overTCP []string
	for _, flag := range lb.OverTCP.Names() {
		overTCP = append(overTCP, p.listeners[flag]...)
	}

	for _, listener := range overTCP {
		if taken, _ := parseAddress(listener); taken.port == udp.port {
			udp, _ = parseAddress(p.freePort(udp))
			p.note("WebRTC media cannot share a port with another protocol at a peer.", fmt.Sprintf("Open port %s for UDP and TCP in your firewall.", udp))

			break
		}
	}

	p.listen("rtc", udp)
	p.settings.add("whip-terminate", "true")
}

// noteRTCOverTCP says that the peer has one port for both transports.
func (p *plan) noteRTCOverTCP(tcp address) {
	if rtc, _ := parseAddress(p.listeners["rtc"][0]); rtc.port != tcp.port {
		p.note(fmt.Sprintf("WebRTC over TCP moves from port %d to %d.", tcp.port, rtc.port), "Open that TCP port in your firewall.")
	}
}

// resolve returns the file that the server means by a path.
func (p *plan) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}

	return filepath.Join(p.dir, path)
}

// hookTimeout is less than the 5 s that a client of the peer waits. SRS gives a hook 30 s, and MediaMTX 10 s.
const hookTimeout = "4s"

// keepHook lets a hook that admits clients stay at the origin, but only if the operator has asked for that.
func (p *plan) keepHook(place, why string) error {
	if !p.keepHooks {
		return fmt.Errorf("%s: %s. At the origin it would get the peer's address in place of the client's. "+
			"If the hook does not judge that address, add -keep-hooks", place, why)
	}

	p.danger("Hooks stay at the origin, and get the peer's address in place of the client's.", "Make sure that they do not judge that address.")

	return nil
}
