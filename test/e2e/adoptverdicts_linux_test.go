//go:build full

package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

var (
	adoptSeed   = flag.Int("adopt-seed", 0, "the first seed of the configurations to adopt")
	adoptSeeds  = flag.Int("adopt-seeds", crowdSize(2, 12), "configurations to adopt for each server; 6 cover all forms")
	adoptBinary = flag.String("adopt-binary", "srsx", "adopt them with another release")
)

// Drawn clients get the same verdict from a drawn server alone, behind a peer, and from a second origin after the
// first has died. Otherwise adopt must have failed, or named that very difference.
func TestAdoptChangesNoVerdictInSilence(t *testing.T) {
	t.Parallel()

	programs, missing := realorigin.Find(t)
	programs = slices.DeleteFunc(programs, func(p realorigin.Program) bool { return p.Kind != realorigin.MediaMTX && !p.IsAtLeast("6.0") })
	if len(programs) == 0 {
		t.Skip("adopt needs one of these origins:", missing)
	}

	clip := tinyClip(t)
	for _, program := range programs {
		for seed := *adoptSeed; seed < *adoptSeed+*adoptSeeds; seed++ {
			t.Run(fmt.Sprint(program.Name, "/seed-", seed), func(t *testing.T) {
				t.Parallel()

				draw := drawMediaMTX
				if program.Kind == realorigin.SRS {
					draw = drawSRS
				}

				drawn := draw(rand.New(rand.NewPCG(uint64(seed), 0)), seed)
				t.Log(drawn.file, drawn.variables)

				d := differential{drawnServer: drawn, adoption: newAdoption(t, program, serverKind{files: map[string]string{"main": drawn.file}}, clip)}
				d.run()
			})
		}
	}
}

type differential struct {
	*adoption
	drawnServer

	report      string // on one line
	wasServed   []bool // by the server alone
	callsBefore map[string]map[string]any
}

func (d *differential) run() {
	t := d.t
	for i, name := range []string{"server", "second", "inside", "outside"} {
		d.hosts[name].Configure(t, fmt.Sprintf("addr add fd00::%d/64 dev $DEV nodad", i+1))
	}
	for _, variable := range d.variables {
		d.server.Env = append(d.server.Env, d.names.Replace(variable))
	}

	adopt := *adoptBinary + " adopt main" + d.ext
	hasOtherFormat := !d.program.IsAtLeast("7.0.176") || d.program.IsAtLeast("8.0")
	if strings.Contains(d.file, "on_play") && hasOtherFormat { // as adopt's report asks
		adopt += " -server-version " + strings.TrimPrefix(d.program.Name, "srs-")
	}

	d.report = strings.Join(strings.Fields(d.server.Shell(t, adopt+" -o srsx.yaml -copy copy"+d.ext+" || echo FAILED")), " ")
	if strings.HasSuffix(d.report, "FAILED") {
		if !strings.Contains(d.report, "could apply the wrong rules") { // all other forms are ordinary
			t.Error(d.report)
		}

		return
	}
	_, d.report, _ = strings.Cut(d.report, "== Not carried over")
	d.report, _, _ = strings.Cut(d.report, "== Change")

	alone := d.startServer(d.server, "main"+d.ext)
	encoders := d.startStreams()
	d.wasServed = d.verdicts()
	d.callsBefore = d.takeCalls()
	for _, process := range append(encoders, alone) {
		process.Kill()
	}

	first := d.startServer(d.server, "copy"+d.ext)
	peer := d.server.Agent(t, "peer", *adoptBinary+" agent -config srsx.yaml")
	d.requireNamedPorts(first)
	d.startStreams()
	d.compare("behind a peer")

	// The second origin gets only the variables that adopt has named.
	d.server.Shell(t, d.names.Replace(adopt+" -origin-ip SECOND -peers SERVER -copy "+d.second.Dir+"/copy"+d.ext+" | tail -n 1 >>srsx.yaml"))
	d.second.Env = slices.DeleteFunc(slices.Clone(d.server.Env), func(v string) bool { return !strings.Contains(d.report, strings.Split(v, "=")[0]) })
	d.startServer(d.second, "copy"+d.ext)
	d.server.Shell(t, "srsx reload")
	peer.AwaitOrigins(t, 2)
	first.Kill()
	d.compare("at the second origin")
}

func (d *differential) startStreams() (encoders []*peertest.Process) {
	for _, s := range d.streams {
		encoders = append(encoders, d.startEncoder("inside", strings.TrimSuffix("rtmp://SERVER/"+s.path+"?user=anna&pass=yes&vhost="+s.vhost, "&vhost=")))
	}

	return encoders
}

// verdicts waits for the streams, and then tries each client once. They overlap, because MediaMTX delays its refusals.
func (d *differential) verdicts() []bool {
	hlsPort := map[realorigin.Kind]int{realorigin.SRS: 8080, realorigin.MediaMTX: 8888}[d.program.Kind]
	for _, s := range d.streams {
		for _, at := range []drawnPort{{"rtmp", 1935}, {"hls", hlsPort}} {
			c := drawnClient{drawnStream: s, from: "inside", protocol: at.protocol, port: at.port, host: s.vhost, login: annasLogin}
			waittest.Within(d.t, stepTimeout, fmt.Sprintf("%+v is served", c), func() bool { return d.try(-1, c) })
		}
	}

	served := make([]bool, len(d.clients))

	// Players come first. When a publisher leaves SRS, that changes which vhost answers by HTTP-FLV.
	for _, publishes := range []bool{false, true} {
		var clients sync.WaitGroup
		for i, c := range d.clients {
			if (d.program.Kind == realorigin.SRS && strings.HasSuffix(c.protocol, "-publish")) == publishes {
				clients.Go(func() { served[i] = d.try(i, c) })
			}
		}
		clients.Wait()
	}

	return served
}

func (d *differential) compare(when string) {
	tally := make(map[string]int)
	for i, isServed := range d.verdicts() {
		c := d.clients[i]
		isNamed := slices.ContainsFunc(c.excuses(d.wasServed[i]), func(words string) bool { return strings.Contains(d.report, words) })

		switch {
		case isServed == d.wasServed[i]:
			tally[fmt.Sprint(c.protocol, " ", isServed)]++
		case isNamed:
			tally["named"]++
		default:
			d.t.Errorf("%s: served is now %t: %+v", when, isServed, c)
		}
	}
	d.t.Log(when, tally)

	for number, call := range d.takeCalls() {
		d.compareCall(when, d.callsBefore[number], call)
	}
}

var clientNumber = regexp.MustCompile(`\bn=\d+`)

// takeCalls returns the hook's first call for each client that names its own vhost and address.
func (d *differential) takeCalls() map[string]map[string]any {
	d.mu.Lock()
	defer d.mu.Unlock()

	calls := make(map[string]map[string]any)
	for _, call := range slices.Backward(d.calls) {
		calls[clientNumber.FindString(fmt.Sprint(call["param"]))] = call
	}
	d.calls = nil

	delete(calls, "")
	for i, c := range d.clients {
		if c.header != "" || c.host != c.vhost || c.queryVHost != "" {
			delete(calls, fmt.Sprint("n=", i))
		}
	}

	return calls
}

func (d *differential) compareCall(when string, before, after map[string]any) {
	for field, want := range before {
		hasOwnAddress := strings.HasPrefix(fmt.Sprint(want), "srt://") && before["vhost"] == "__defaultVhost__"
		mayDiffer := strings.HasSuffix(field, "_id") || field == "clients" || hasOwnAddress
		if got, isSent := after[field]; !isSent || (got != want && !mayDiffer) {
			d.t.Errorf("%s: the hook gets %s %q; SRS sent %v", when, field, got, before)
		}
	}
}

// requireNamedPorts looks at the ports that the origin has opened for other hosts.
func (d *differential) requireNamedPorts(origin *peertest.Process) {
	open := regexp.MustCompile(fmt.Sprintf(`(?:\*|0\.0\.0\.0):(\d+) .*pid=%d,`, origin.PID()))
	for _, found := range open.FindAllStringSubmatch(d.server.Shell(d.t, "ss -Hltunp"), -1) {
		if !strings.Contains(d.report, found[1]) {
			d.t.Errorf("adopt does not name port %s", found[1])
		}
	}
}
