package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/origin/kind"
)

// srsPlanner fills a plan from srs.conf. Names and defaults are in srs.keys.
type srsPlanner struct {
	*plan

	root     *directive
	sites    []*directive // the vhosts that are not turned off
	unended  []*directive // those that lack their semicolon
	rtmpPort string       // at the moved origin
	apiPort  string       // the same; empty without an API

	hasPlayHook bool     // on_play has moved to the peer
	widePorts   []string // of SRT and RTSP, if the origin opens them at all addresses
}

func (p *plan) adoptSRS() error {
	p.product = "SRS"
	p.table = parseTable(srsKeys)

	root, err := parseSRS(p)
	if err != nil {
		return err
	}

	s := &srsPlanner{plan: p, root: root}
	err = s.judgeKeys()
	if err != nil {
		return err
	}

	p.dir = p.resolve(s.value("work_dir")) // SRS changes to it after it has read the includes

	steps := []func() error{
		s.checkEnvOnly, s.readVHosts, s.checkRole, s.moveRTMP, s.moveHTTP, s.moveAPI, s.moveRTC, s.moveSRT, s.moveRTSP, s.keepFamilies,
		s.checkSecurityVariables, s.moveGuards, s.checkMounts, s.carryTrust,
	}
	for _, step := range steps {
		err = step()
		if err != nil {
			return err
		}
	}

	s.origin.add("max_connections", s.value("max_connections"))
	if s.refusesOtherSites() {
		s.settings.add("strict-cors", "true")
	}
	s.carryPages()
	s.noteTheRest()

	return nil
}

// rtmpListenVariable wins over SRS_LISTEN, at the later versions of SRS 7 and at SRS 8.
const rtmpListenVariable = "SRS_RTMP_LISTEN"

// variable returns the name of the variable that overrides a path such as http_api.listen, and its words.
func (s *srsPlanner) variable(path string) (name string, words []string) {
	if !s.readsVariables() {
		return "", nil
	}

	path = strings.TrimPrefix(path, "rtmp.") // that block has kept the older variables
	if value, _ := s.env(rtmpListenVariable); path == "listen" && value != "" && s.mayHave("rtmp.listen") {
		return rtmpListenVariable, strings.Fields(value)
	}

	name = "SRS_" + strings.ToUpper(strings.ReplaceAll(path, ".", "_"))
	value, _ := s.env(name)

	return name, strings.Fields(value)
}

// values returns the arguments at a path from a block, which is the root or a vhost.
func (s *srsPlanner) values(block *directive, path string) []string {
	if _, words := s.variable(strings.TrimPrefix(block.name+"."+path, ".")); len(words) > 0 {
		return words
	}
	if d := block.get(path); d != nil {
		return d.args
	}

	return nil
}

func (s *srsPlanner) value(path string) string {
	return cmp.Or(append(slices.Clone(s.values(s.root, path)), s.defaultOf(path))...)
}

func (s *srsPlanner) isOn(path string) bool { return s.value(path+".enabled") == "on" }

// isOnIn reports whether a vhost has a section enabled.
func (s *srsPlanner) isOnIn(vhost *directive, section string) bool {
	return cmp.Or(s.values(vhost, section+".enabled")...) == "on"
}

func (s *srsPlanner) anyVHostHas(sections ...string) bool {
	for _, vhost := range s.sites {
		if slices.ContainsFunc(sections, func(section string) bool { return s.isOnIn(vhost, section) }) {
			return true
		}
	}

	return false
}

// addresses returns those of a directive such as listen.
func (s *srsPlanner) addresses(path string) (addresses []address, err error) {
	texts := s.values(s.root, path)
	if len(texts) == 0 {
		texts = []string{s.defaultOf(path)}
	}
	if path != "listen" && !s.newest.Has(kind.Version{7, 0, 67}) { // it ignores further arguments
		texts = texts[:1]
	}

	for _, text := range texts {
		a, err := parseAddress(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", s.path, path, err)
		}

		addresses = append(addresses, a)
	}

	return addresses, nil
}

// change sets directives of a block, each given as "NAME ARGUMENTS". The path of the root is empty.
func (s *srsPlanner) change(path string, statements ...string) {
	block := s.root
	if path != "" {
		block = s.root.get(path)
	}

	needsVariable := block == nil && strings.Contains(path, ".") // only variables have turned on this inner block

	for _, statement := range statements {
		name, args, _ := strings.Cut(statement, " ")

		variable, words := s.variable(strings.TrimPrefix(path+"."+name, "."))
		if (len(words) > 0 || needsVariable) && strings.Join(words, " ") != args {
			s.variables = append(s.variables, variable+"='"+args+"'")
		}
		if block != nil {
			block.put(name, args)
		}
	}

	if block == nil && !needsVariable {
		s.root.add(path + " { " + strings.Join(statements, "; ") + "; }")
	}
}

// unset asks the operator to remove a variable, if it is set.
func (s *srsPlanner) unset(path string) {
	if variable, words := s.variable(path); len(words) > 0 {
		s.variables = append(s.variables, "unset "+variable)
	}
}

func (s *srsPlanner) readVHosts() error {
	seen := make(map[string]bool)
	for _, vhost := range s.root.all("vhost") {
		name := vhost.arg(0)
		if seen[name] {
			return fmt.Errorf("%s: SRS ignores this second block of the vhost %q; join the two, or remove it", vhost.place(), name)
		}
		seen[name] = true

		if name != defaultVHost {
			s.vhosts = append(s.vhosts, name)
		}
		if vhost.get("enabled").arg(0) != "off" {
			s.sites = append(s.sites, vhost)
		}
	}

	if len(s.vhosts) > 0 {
		s.vhosts = append(s.vhosts, defaultVHost) // which tells the peer that the list is complete
	}

	return nil
}

// checkRole refuses a server that clients do not use directly.
func (s *srsPlanner) checkRole() error {
	const guide = `See "Put srsx in front of your server" in the manual`

	if !s.hasRTMP() && s.hasFile {
		return fmt.Errorf("%s has no listen for RTMP, so it is not the main file of SRS", s.path)
	}

	if s.isOn("heartbeat") && strings.Contains(s.value("heartbeat.url"), "/api/v1/srs/register") {
		return fmt.Errorf("%s: this SRS registers at a proxy, so it needs no change: run srsx agent as that proxy. %s", s.path, guide)
	}

	return nil
}

func (s *srsPlanner) hasRTMP() bool {
	return len(s.values(s.root, "listen"))+len(s.values(s.root, "rtmp.listen")) > 0
}

func (s *srsPlanner) moveRTMP() (err error) {
	block := ""
	if s.root.get("rtmp.listen") != nil && s.root.get("listen") == nil { // from 7.0.64 on; the older form wins
		block = "rtmp"
	}

	addresses := []address{{port: 1935}} // every origin needs RTMP, also if the peer does not offer it
	if s.hasRTMP() {
		addresses, err = s.addresses(strings.TrimPrefix(block+".listen", "."))
		if err != nil {
			return err
		}

		s.listen("rtmp", addresses...)
	}

	s.rtmpPort = s.movedPort(addresses[0])
	s.origin.add("rtmp", s.rtmpPort)

	listen := "listen " + s.atOrigin(s.rtmpPort)
	if !s.originIP.IsLoopback() {
		listen += " 127.0.0.1:" + s.rtmpPort // for its own ingest and transcoder
	}
	s.change(block, listen)

	older, _ := s.env("SRS_LISTEN")
	if name, _ := s.variable("listen"); name == rtmpListenVariable && older != "" { // an earlier version would read it
		s.variables = append(s.variables, "unset SRS_LISTEN")
	}

	if s.anyVHostHas("transcode", "exec") {
		s.origin.add("tcurl_port", s.rtmpPort)
	}

	if !s.isOn("rtmps") {
		return nil
	}

	s.change("rtmps", "enabled off")

	return s.takeTLS("rtmp", "rtmps")
}

// takeTLS gives the peer the addresses and the certificate of a block.
func (s *srsPlanner) takeTLS(flag, path string) error {
	addresses, err := s.addresses(path + ".listen")
	if err != nil {
		return err
	}

	return s.listenTLS(flag, s.value(path+".cert"), s.value(path+".key"), addresses...)
}

// removeHTTPS removes the whole block. SRS compares the two ports for HTTPS even while they are off.
func (s *srsPlanner) removeHTTPS(path string) {
	s.root.get(path).remove("https")
	s.unset(path + ".https.enabled")
	s.unset(path + ".https.listen")
}

func (s *srsPlanner) moveHTTP() error {
	addresses, err := s.addresses("http_server.listen")
	if err != nil {
		return err
	}

	if s.isOn("http_server") {
		s.listen("http", addresses...)
	}
	if s.isOn("http_server.https") {
		err = s.takeTLS("http", "http_server.https")
	}

	s.removeHTTPS("http_server")
	if len(s.listeners["http"]) > 0 {
		port := s.movedPort(addresses[0])
		s.change("http_server", "enabled on", "listen "+s.atOrigin(port))
		s.origin.add("http", port)
	}

	return err
}

func (s *srsPlanner) moveAPI() error {
	addresses, err := s.addresses("http_api.listen")
	if err != nil {
		return err
	}

	sharesPorts := s.isOn("http_api") && slices.Contains(s.listeners["http"], addresses[0].String())
	if s.isOn("http_api") {
		s.listen("api", addresses...)
	}
	if sharesPorts {
		s.listeners["api"] = s.listeners["http"]
	} else if s.isOn("http_api.https") {
		err = s.takeTLS("api", "http_api.https")
	}

	s.removeHTTPS("http_api")

	// An API that was off stays off. SRS 4 has no login for it, and later ones have none for its WebRTC.
	if len(s.listeners["api"]) == 0 {
		return err
	}

	port := s.movedPort(addresses[0])
	s.change("http_api", "enabled on", "listen "+s.atOrigin(port))
	s.origin.add("api", port)
	s.apiPort = port

	return cmp.Or(err, s.carryLogin(port))
}

func (s *srsPlanner) carryLogin(port string) error {
	if !s.isOn("http_api.auth") {
		s.usual(mayBreak, "SRS's API had no login. At a peer, all callers need one, also those on this host. WebRTC clients do not.",
			`Add origin-api-auth: "USER:PASSWORD" to the peer's file, and give your programs that login. Or let them call the origin at `+s.atOrigin(port)+".")

		return nil
	}

	login := s.value("http_api.auth.username") + ":" + s.value("http_api.auth.password")
	if s.value("http_api.auth.type") == "bearer" { // SRS 8
		login = "bearer=" + s.value("http_api.auth.token")
	}

	if login[0] == '@' || strings.ContainsFunc(login, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("%s: http_api.auth: a peer takes only a login in ASCII, without spaces and without @ at its start; change it first", s.path)
	}

	s.settings.add("origin-api-auth", login)
	s.note("The peer answers /api/v1/versions without the login. It tells only its own version there.", "If a program tests its login there, let it ask /api/v1/streams.")

	return nil
}

// bindsAllPorts reports whether SRS takes an address for WebRTC, SRT and RTSP. Before 7.0.67, it takes only a number
// there, and listens at all its addresses.
func (s *srsPlanner) bindsAllPorts() bool { return s.oldest.Has(kind.Version{7, 0, 67}) }

// moveListener gives the origin another port for one of those, and returns the old addresses.
func (s *srsPlanner) moveListener(path string) (old []address, port string, err error) {
	old, err = s.addresses(path + ".listen")
	if err != nil {
		return nil, "", err
	}

	port = s.movedPort(old[0])
	if s.bindsAllPorts() {
		s.change(path, "listen "+s.atOrigin(port))
	} else {
		s.change(path, "listen "+port)
	}

	return old, port, nil
}

// onlyFirst returns the address that the peer takes for a protocol by UDP, which has one listener.
func (s *srsPlanner) onlyFirst(path string, addresses []address) address {
	first := addresses[0]
	if slices.ContainsFunc(addresses, func(a address) bool { return a.String() != first.String() }) {
		s.note(fmt.Sprintf("%s has several addresses, and the peer takes only %s.", path, first), "Move the clients of the others to it.")
	}

	first.isIPv6 = first.isIPv6 || slices.Contains(addresses, address{port: first.port, isIPv6: true})

	return first
}

func (s *srsPlanner) moveRTC() error {
	if !s.isOn("rtc_server") || len(s.listeners["api"]) == 0 {
		return nil
	}

	old, port, err := s.moveListener("rtc_server")
	if err != nil {
		return err
	}

	s.listenRTC(s.onlyFirst("rtc_server", old))
	s.carryCandidates()
	if !s.isOn("rtc_server.tcp") {
		s.origin.add("rtc", port)
		return nil
	}

	tcp, err := s.addresses("rtc_server.tcp.listen")
	if err != nil {
		return err
	}

	s.noteRTCOverTCP(tcp[0])
	s.change("rtc_server.tcp", "listen "+port)
	s.origin.add("rtc", "udp://:"+port, "tcp://:"+port)

	return nil
}

// carryCandidates takes all addresses that SRS 8 would offer. An argument may name a variable with further ones.
func (s *srsPlanner) carryCandidates() {
	var candidates []string
	for _, arg := range s.values(s.root, "rtc_server.candidate") {
		name, isVariable := strings.CutPrefix(arg, "$")
		if !isVariable {
			candidates = append(candidates, arg)
			continue
		}

		value, _ := s.env(strings.ToUpper(name))
		candidates = append(candidates, strings.Fields(value)...)
		if value == "" {
			s.note("The address for WebRTC is in the variable "+name+", which is not set here. The peer offers the address that each client has used.",
				"If SRS runs with that variable, write its value after rtc-candidate: in the peer's file.")
		}
	}

	var hosts []string
	for _, candidate := range candidates {
		if host := strings.Trim(candidate, "[]"); !slices.Contains([]string{"*", "0.0.0.0", "::"}, host) {
			hosts = appendNew(hosts, host)
		}
	}

	s.settings.add("rtc-candidate", hosts...)
}

func (s *srsPlanner) moveSRT() error {
	if !s.isOn("srt_server") {
		return nil
	}

	old, port, err := s.moveListener("srt_server")
	if err != nil {
		return err
	}

	s.listen("srt", s.onlyFirst("srt_server", old))
	s.origin.add("srt", port)
	for _, name := range []string{"app", "mode", "streamid"} {
		if value := s.value("srt_server.default_" + name); value != "" {
			s.settings.add("srt-default-"+name, value)
		}
	}

	if !s.bindsAllPorts() {
		s.widePorts = append(s.widePorts, "UDP port "+port)
	}

	return nil
}

// moveRTSP gives the peer the port of RTSP. SRS has only players there, and only TCP.
func (s *srsPlanner) moveRTSP() error {
	if !s.isOn("rtsp_server") || s.keepRTSP {
		return nil
	}

	old, port, err := s.moveListener("rtsp_server")
	if err != nil {
		return err
	}

	s.listen("rtsp", old...)
	s.settings.add("rtsp-udp", "off")
	s.origin.add("rtsp", port)
	if !s.bindsAllPorts() {
		s.widePorts = append(s.widePorts, "TCP port "+port)
	}

	return nil
}

func (s *srsPlanner) refusesOtherSites() bool {
	return s.value("http_server.crossdomain") == "off" || s.value("http_api.crossdomain") == "off"
}

// carryPages keeps the files of the HTTP server at their addresses. They stay with the origin, because the
// peer runs as another user.
func (s *srsPlanner) carryPages() {
	if len(s.listeners["http"]) == 0 {
		return
	}

	s.settings.add("origin-pages", "true")

	if len(s.play) > 0 || s.hasPlayHook {
		s.note("SRS served its files to all clients. The peer still serves pages, scripts and styles. It guards other files as it guards streams, "+
			"and refuses those whose stream it cannot tell.",
			"List public films and pictures under public, in the section access of the peer's file.")
	}

	if !s.originIP.IsLoopback() {
		s.tie("Each origin serves its own files.", "Copy your pages and films in "+s.resolve(s.value("http_server.dir"))+" to that host.")
	}
}
