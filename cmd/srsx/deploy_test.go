package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

const deploy = docs + "/deploy/"

// requireValidArgs checks a container's arguments, with a temporary file for mounted secrets.
func requireValidArgs(t *testing.T, where string, args []string, env map[string]string) {
	t.Helper()
	secret := filepath.Join(t.TempDir(), "secret")
	_, generated, _ := agenttest.Run("keygen")
	if err := os.WriteFile(secret, []byte(generated), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, arg := range args {
		flag, _, mounted := strings.Cut(arg, "@/")
		switch {
		case flag == "-register-token=": // a key may have a slash
			args[i] = flag + "@" + agenttest.WriteFile(t, "0123456789abcdef0123456789abcdef")
		case mounted:
			args[i] = flag + "@" + secret
		}
		args[i] = strings.ReplaceAll(args[i], "$(NAME)", "srsx-0")
	}
	if code, _, errs := agenttest.RunEnv(env, append(args, "-check", "-data-dir", t.TempDir())...); code != command.ExitOK {
		t.Errorf("%s: srsx %s = %s", where, strings.Join(args, " "), errs)
	}
}

func TestContainerArgumentsAreValid(t *testing.T) {
	t.Parallel()
	var compose struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
			Ports       []string
		}
	}
	if err := yaml.Unmarshal([]byte(readDoc(t, "deploy/docker-compose.yaml")), &compose); err != nil {
		t.Fatal(err)
	}
	delete(compose.Services, "srs")
	if len(compose.Services) != 3 {
		t.Errorf("docker-compose.yaml has %d services; want three peers", len(compose.Services))
	}
	for name, service := range compose.Services {
		service.Command[slices.Index(service.Command, "-config")+1] = deploy + "compose-origins.yaml"
		requireValidArgs(t, name, service.Command, service.Environment)
		for _, port := range service.Ports { // the way back from an edge needs it
			outer, isHTTP := strings.CutSuffix(port, ":18080")
			if isHTTP && outer != "18080" && !strings.Contains(service.Environment["PROXY_PUBLIC_PORTS"], "http="+outer) {
				t.Errorf("%s does not state its public port %s", name, outer)
			}
		}
		// A client of a published port is not local to the peer.
		if strings.Contains(fmt.Sprint(service.Ports), ":12025") && !slices.Contains(service.Command, "-token") {
			t.Errorf("%s publishes its system API but sets no token", name)
		}
	}

	pods := 0
	files := make(map[string]string)
	for document := range strings.SplitSeq(readDoc(t, "deploy/kubernetes.yaml"), "\n---\n") {
		var set struct {
			Kind string
			Data map[string]string
			Spec struct {
				Template struct {
					Spec struct{ Containers []struct{ Args []string } }
				}
			}
		}
		if err := yaml.Unmarshal([]byte(document), &set); err != nil {
			t.Fatal(err)
		}
		maps.Copy(files, set.Data)
		for _, container := range set.Spec.Template.Spec.Containers {
			if len(container.Args) == 0 {
				continue // SRS
			}
			pods++
			if !strings.Contains(fmt.Sprint(container.Args), ",http=80,") {
				t.Error("kubernetes.yaml does not state the public port, which the way back from an edge needs")
			}
			config := slices.IndexFunc(container.Args, func(arg string) bool { return strings.HasPrefix(arg, "-config=") })
			container.Args[config] = "-config=" + agenttest.WriteFile(t, files[filepath.Base(container.Args[config])])
			requireValidArgs(t, set.Kind, container.Args, nil)
		}
	}
	if pods != 1 {
		t.Errorf("kubernetes.yaml has %d containers of srsx; want one", pods)
	}
	shipped := regexp.MustCompile(`(?s)heartbeat \{.*?\}`).ReplaceAllString(withoutComments(readDoc(t, "deploy/srs.conf")), "")
	if got := strings.Fields(files["srs.conf"]); !slices.Equal(got, strings.Fields(shipped)) {
		t.Errorf("kubernetes.yaml has another srs.conf than deploy/srs.conf without its heartbeat:\n%s", files["srs.conf"])
	}
}

// listenersOfSRS returns the value of each listen in the shipped srs.conf.
func listenersOfSRS(t *testing.T) (listeners []string) {
	t.Helper()

	conf := withoutComments(readDoc(t, "deploy/srs.conf"))
	for _, match := range regexp.MustCompile(`\blisten\s+([^;]*);`).FindAllStringSubmatch(conf, -1) {
		listeners = append(listeners, match[1])
	}

	servers := regexp.MustCompile(`\b(\w+_server|http_api|exporter|stream_caster)\s*\{`).FindAllString(conf, -1)
	if len(listeners) != len(servers)+1 { // RTMP has no block
		t.Fatalf("srs.conf has %q for RTMP and %q; a server without listen takes all addresses", listeners, servers)
	}

	return listeners
}

func TestShippedSRSListensOnLoopbackAndTheFirewallHasItsPorts(t *testing.T) {
	t.Parallel()

	guarded := regexp.MustCompile(`define ports = \{ (.*) \}`).FindStringSubmatch(readDoc(t, "deploy/origin.nft"))[1]
	for _, listener := range listenersOfSRS(t) {
		port, isLoopback := strings.CutPrefix(listener, "127.0.0.1:")
		if !isLoopback || !slices.Contains(strings.Split(guarded, ", "), port) {
			t.Errorf("srs.conf listens at %s; want loopback, and a port of origin.nft: %s", listener, guarded)
		}
	}

	if strings.Contains(withoutComments(readDoc(t, "deploy/srs.conf")), "cluster") {
		t.Error("srs.conf has an edge, with which SRS 8 does not start")
	}
}

func TestComposeLetsOnlyThePeersReachSRS(t *testing.T) {
	t.Parallel()

	var compose struct {
		Services map[string]struct {
			Networks, Ports []string
			Environment     map[string]string
		}
		Networks map[string]struct{ Internal bool }
	}
	if err := yaml.Unmarshal([]byte(readDoc(t, "deploy/docker-compose.yaml")), &compose); err != nil {
		t.Fatal(err)
	}

	srs := compose.Services["srs"]
	if len(srs.Ports) > 0 || len(srs.Networks) != 1 || !compose.Networks[srs.Networks[0]].Internal {
		t.Fatalf("SRS has the ports %q and the networks %q; want only an internal network", srs.Ports, srs.Networks)
	}

	for name, service := range compose.Services {
		if !slices.Contains(service.Networks, srs.Networks[0]) {
			t.Errorf("%s cannot reach SRS", name)
		}
	}

	opened := slices.Collect(maps.Values(srs.Environment))
	for _, listener := range listenersOfSRS(t) {
		if !slices.Contains(opened, strings.TrimPrefix(listener, "127.0.0.1:")) {
			t.Errorf("no variable moves %s to the container's address", listener)
		}
	}
}

func withoutComments(text string) string { return regexp.MustCompile(`#.*`).ReplaceAllString(text, "") }

// The sample is valid as it is installed, and with its lines in use.
func TestSampleConfigurationIsValid(t *testing.T) {
	t.Parallel()
	sample := readDoc(t, "deploy/srsx.yaml")
	requireTexts(t, "the sample", sample, []string{"\nwhip-terminate: true\n"})

	dir := t.TempDir()
	requireValidArgs(t, "srsx.yaml", []string{"agent", "-config", agenttest.WriteFile(t, sample)}, nil)

	agenttest.Run("tls", "ca", "create", "-out", dir)
	_, sample, _ = strings.Cut(sample, "# Ports")
	sample = regexp.MustCompile(`(?m)^#(\S|  )`).ReplaceAllString("# Ports"+sample, "$1")
	sample = regexp.MustCompile(`@/etc/srsx/[\w.-]+`).ReplaceAllLiteralString(sample, strings.Repeat("abcd", 8))
	sample = strings.NewReplacer("/etc/srsx/fullchain", dir+"/srsx-ca", "/etc/srsx/privkey", dir+"/srsx-ca-key").Replace(sample)
	requireValidArgs(t, sample, []string{"agent", "-config", agenttest.WriteFile(t, sample)}, nil)
}
