// Package peertest runs the real srsx binary for the tests: on free ports,
// with a data folder of its own, and gone when the test is over.
package peertest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

// startTimeout is long: two cores build, encode and play at the same time.
const startTimeout = 30 * time.Second

// binary is the path of the built srsx, set by Main.
var binary string //nolint:gochecknoglobals // one build for all tests of a package

// Main builds the binary, runs the tests of a package and cleans up: for
// TestMain. m is the [testing.M], or a wrapper of it.
func Main(m interface{ Run() int }) {
	dir, err := os.MkdirTemp("", "srsx-test-")
	if err != nil {
		panic(err)
	}
	binary = filepath.Join(dir, "srsx")
	// Without DWARF, the binary links much faster.
	build := exec.Command("go", "build", "-ldflags=-w", "-o", binary, "srsx/cmd/srsx") //nolint:noctx // a build ends
	if isStatic {
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
	}
	build.Stdout = os.Stderr
	build.Stderr = os.Stderr
	code := 1
	if build.Run() == nil {
		code = m.Run()
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// Binary returns the path of the srsx that Main has built.
func Binary() string { return binary }

// Root returns the folder of the checkout.
func Root(tb testing.TB) string {
	tb.Helper()
	dir, err := filepath.Abs(".")
	if err != nil {
		tb.Fatal(err)
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	tb.Fatal("no go.mod above the working folder")
	return ""
}

// Options are how a peer differs from the default.
type Options struct {
	Binary string // path of srsx; empty: the one that Main built
	Flags  []string
	Env    []string
	Config string // YAML, written to a file
	// Defaults leaves out [Options.trust], so that the peer trusts only what it does for a user.
	Defaults bool
	// NotReady: do not wait for /readyz.
	NotReady bool
	DataDir  string // empty: a temporary folder
	Node     string // name; empty: peer1
	Ports    *Ports // empty: free ones, or at a Host the default ones
	Host     Host   // nil: this machine
}

// AllowOrigins is the variable that lets all hosts of a test network register origins.
const AllowOrigins = "PROXY_ORIGIN_ALLOW=127.0.0.0/8,::1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7"

// trust returns the variables that suit most tests. They play many clients from loopback, and run origins on hosts
// of their own.
func (o Options) trust() (env []string) {
	if o.Defaults {
		return nil
	}

	if !strings.Contains(o.Config, "trusted:") { // a variable would win over the file
		env = append(env, "PROXY_TRUSTED=127.0.0.0/8,::1")
	}

	if o.Host != nil && !strings.Contains(o.Config, "origin-allow:") {
		env = append(env, AllowOrigins)
	}

	return env
}

func (o Options) ports(tb testing.TB) *Ports {
	switch {
	case o.Ports != nil:
		return o.Ports
	case o.Host != nil:
		return PortsAt(o.Host)
	default:
		return FreePorts(tb)
	}
}

// Ports holds the host:port of each listener of a peer, for reuse after a restart. A test turns on RTSP itself.
type Ports struct{ RTMP, HTTP, API, RTC, SRT, RTSP, System, Pprof, Cluster, Gossip string }

// FreePorts returns a free loopback port for each listener.
func FreePorts(tb testing.TB) *Ports {
	tb.Helper()
	addr := func() string { return "127.0.0.1:" + FreePort(tb) }
	return &Ports{RTMP: addr(), HTTP: addr(), API: addr(), RTC: addr(), SRT: addr(), RTSP: addr(), System: addr(), Pprof: addr(), Cluster: addr(), Gossip: addr()}
}

// Peer is a running srsx.
type Peer struct {
	*Process
	*Ports

	Node    string
	DataDir string
	Host    Host // nil: this machine
}

// Start runs `srsx agent` and waits until it is ready.
func Start(tb testing.TB, o Options) *Peer {
	tb.Helper()
	p := &Peer{Ports: o.ports(tb), Node: cmp.Or(o.Node, "peer1"), DataDir: o.DataDir, Host: o.Host}
	if p.DataDir == "" {
		p.DataDir = filepath.Join(tb.TempDir(), "data")
	}
	args := []string{"agent", "-data-dir", p.DataDir, "-node", p.Node, "-slow-start", "0"}
	if p.Host == nil {
		args = append(args, "-rtmp", p.RTMP, "-http", p.HTTP, "-api", p.API, "-rtc", p.RTC, "-srt", p.SRT, "-system-api", p.System,
			"-cluster", p.Cluster, "-gossip", p.Gossip, "-advertise", "127.0.0.1")
	}
	if o.Config != "" {
		file := filepath.Join(tb.TempDir(), "srsx.yaml")
		if err := os.WriteFile(file, []byte(o.Config), 0o600); err != nil {
			tb.Fatal(err)
		}
		args = append(args, "-config", file)
	}
	p.Process = Run(tb, Command{
		Path: cmp.Or(o.Binary, binary), Args: append(args, o.Flags...),
		// Tests have no load balancer, so skip the drain delay.
		Env: slices.Concat([]string{"GO_PPROF=" + p.Pprof, "PROXY_DRAIN_DELAY=0"}, o.trust(), o.Env), Host: p.Host,
	})
	if !o.NotReady {
		p.AwaitReady(tb)
	}
	return p
}

// AwaitReady waits for /readyz.
func (p *Peer) AwaitReady(tb testing.TB) {
	tb.Helper()
	waittest.Within(tb, startTimeout, p.Node+" is ready", func() bool {
		select {
		case <-p.Done():
			tb.Fatalf("srsx ended before it was ready:\n%s", p.Output())
		default:
		}
		status, _, err := p.Try(context.Background(), http.MethodGet, "/readyz", nil)
		return err == nil && status == http.StatusOK
	})
}

// Register returns the URL to which origins send their heartbeats.
func (p *Peer) Register() string { return "http://" + p.System + "/api/v1/srs/register" }

// Try makes a call to the system API from the peer's own host; body may be nil.
func (p *Peer) Try(ctx context.Context, method, path string, body any) (status int, answer []byte, err error) {
	var content io.Reader
	if body != nil {
		b, marshalErr := json.Marshal(body)
		if marshalErr != nil {
			return 0, nil, marshalErr
		}
		content = bytes.NewReader(b)
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+p.system()+path, content)
	if err != nil {
		return 0, nil, err
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := p.client().Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	return response.StatusCode, answer, err
}

// Call makes a call to the system API; body may be nil.
func (p *Peer) Call(tb testing.TB, method, path string, body any) (status int, answer string) {
	tb.Helper()
	status, b, err := p.Try(context.Background(), method, path, body)
	if err != nil {
		tb.Fatalf("%s %s: %v", method, path, err)
	}
	return status, string(b)
}

// OriginState is an origin in the API.
type OriginState struct {
	ID        string              `json:"id"`
	State     string              `json:"state"`
	Service   string              `json:"service"`
	PID       string              `json:"pid"`
	Streams   int                 `json:"streams"`
	Weight    int                 `json:"weight"`
	Endpoints map[string][]string `json:"endpoints"`
}

// Origins returns the origins by id.
func (p *Peer) Origins(tb testing.TB) map[string]OriginState {
	tb.Helper()
	var reply struct {
		Data struct {
			Origins []OriginState `json:"origins"`
		} `json:"data"`
	}
	p.read(tb, "/api/v1/origins", &reply)
	byID := make(map[string]OriginState)
	for _, o := range reply.Data.Origins {
		byID[o.ID] = o
	}
	return byID
}

// PlacementState is a placement in the API.
type PlacementState struct {
	Stream     string `json:"stream"`
	VHost      string `json:"vhost"`
	App        string `json:"app"`
	Name       string `json:"name"`
	Origin     string `json:"origin"`
	Epoch      uint64 `json:"epoch"`
	Publishing bool   `json:"publishing"`
	Sessions   int    `json:"sessions"`
}

// Placements returns the placements by app/name.
func (p *Peer) Placements(tb testing.TB) map[string]PlacementState {
	tb.Helper()
	var reply struct {
		Data struct {
			Placements []PlacementState `json:"placements"`
		} `json:"data"`
	}
	p.read(tb, "/api/v1/placements", &reply)
	byName := make(map[string]PlacementState)
	for _, s := range reply.Data.Placements {
		byName[s.App+"/"+s.Name] = s
	}
	return byName
}

// MemberState is a peer in the API of another.
type MemberState struct {
	Name, State, Role string
	Leader            bool
}

// Members returns the peers that this one knows, by name. If a name was reused, the live peer wins.
func (p *Peer) Members(ctx context.Context) (map[string]MemberState, error) {
	_, body, err := p.Try(ctx, http.MethodGet, "/api/v1/members", nil)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Data struct {
			Members []MemberState `json:"members"`
		} `json:"data"`
	}
	err = json.Unmarshal(body, &reply)
	if err != nil {
		return nil, fmt.Errorf("members: %w in %s", err, body)
	}
	members := make(map[string]MemberState)
	for _, m := range reply.Data.Members {
		if members[m.Name].State != "alive" {
			members[m.Name] = m
		}
	}
	return members, nil
}

func (p *Peer) read(tb testing.TB, path string, into any) {
	tb.Helper()
	status, body := p.Call(tb, http.MethodGet, path, nil)
	if status != http.StatusOK {
		tb.Fatalf("GET %s = %d %s", path, status, body)
	}
	if err := json.Unmarshal([]byte(body), into); err != nil {
		tb.Fatalf("GET %s: %v in %s", path, err, body)
	}
}

// AwaitOrigins waits until n origins are up.
func (p *Peer) AwaitOrigins(tb testing.TB, n int) {
	tb.Helper()
	waittest.Within(tb, startTimeout, fmt.Sprintf("%d origins up", n), func() bool {
		up := 0
		for _, o := range p.Origins(tb) {
			if o.State == "up" {
				up++
			}
		}
		return up == n
	})
}

// Metric sums the series of a metric that contain the substring labels.
func (p *Peer) Metric(tb testing.TB, name, labels string) float64 {
	tb.Helper()
	_, body := p.Call(tb, http.MethodGet, "/metrics", nil)
	sum := 0.0
	for line := range strings.Lines(body) {
		series, value, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || (series != name && !strings.HasPrefix(series, name+"{")) || !strings.Contains(series, labels) {
			continue
		}
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			tb.Fatalf("metric %q: %v", line, err)
		}
		sum += v
	}
	return sum
}

// CLI runs a command of srsx against the peer.
func (p *Peer) CLI(tb testing.TB, args ...string) (stdout, stderr string, code int) {
	tb.Helper()
	return runCLI(tb, p.Host, []string{"SRSX_ADDR=http://" + p.system()}, args...)
}

// StartCLI starts a long-running srsx command against the peer.
func (p *Peer) StartCLI(tb testing.TB, args ...string) *Process {
	tb.Helper()
	return Run(tb, Command{Path: binary, Args: args, Env: []string{"SRSX_ADDR=http://" + p.system()}, Host: p.Host})
}

// CLI runs srsx with args to its end.
func CLI(tb testing.TB, env []string, args ...string) (stdout, stderr string, code int) {
	tb.Helper()
	return runCLI(tb, nil, env, args...)
}

func runCLI(tb testing.TB, at Host, env []string, args ...string) (stdout, stderr string, code int) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = tb.TempDir()
	cmd.Env = append(environment(cmd.Dir), env...)
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := start(at, cmd)
	if err == nil {
		err = cmd.Wait()
	}
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		tb.Fatalf("srsx %s: %v", strings.Join(args, " "), err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}
