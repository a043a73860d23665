//go:build full

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/test/chaos"
	"srsx/test/kit/waittest"
)

var (
	modelSeed   = flag.Int("model-seed", 1, "the first seed of the access model")
	modelSeeds  = flag.Int("model-seeds", crowdSize(1, 10), "seeds of the access model for each backend")
	modelClocks = flag.Bool("model-clocks", crowdSize(0, 1) == 1, "let the peers' clocks differ; this needs a build of some minutes")
	modelBinary = flag.String("model-binary", "", "run the access model on these binaries in turn, separated by commas; empty: this checkout")
)

// After each step, no peer admits a viewer that the model refuses, unless a command has named that peer.
// The test knows only what an operator sees: exit codes, output, and the answers to viewers.
func TestNoPeerAdmitsWhatTheModelRefuses(t *testing.T) {
	t.Parallel()

	build := modelBuild{binaries: strings.Split(*modelBinary, ",")}
	if *modelClocks {
		build.binaries[0], build.clockVariable = chaos.BuildWithClock(t)
	}

	for seed := *modelSeed; seed < *modelSeed+*modelSeeds; seed++ {
		for _, backend := range []string{"memory", "redis", "raft"} {
			t.Run(fmt.Sprintf("%s-%d", backend, seed), func(t *testing.T) {
				t.Parallel()

				m := &accessModel{
					modelFleet: startModelFleet(t, backend, build, rand.New(rand.NewPCG(uint64(seed), 0))),
					refused:    make(map[modelViewer][]string), versions: make(map[int]modelViewer),
				}
				m.run()
			})
		}
	}
}

// modelViewer asks for a stream, with a key or without.
type modelViewer struct{ stream, key string }

// accessModel is what the commands have promised.
type accessModel struct {
	*modelFleet

	refused  map[modelViewer][]string // with the peers that a command has named
	valid    []modelViewer            // with keys that no command has tried to revoke
	rule     modelViewer              // that the current version refuses; zero: unknown
	versions map[int]modelViewer
	backups  []modelBackup
	applies  int
}

type modelBackup struct {
	path string
	rule modelViewer
}

type modelStep struct {
	name string
	do   func()
}

// run has a round for each lasting fault. A round draws the order of all steps, and then repairs the fault.
func (m *accessModel) run() {
	steps := []modelStep{
		{"create", m.create},
		{"revoke", m.revoke},
		{"apply", m.apply},
		{"rollback", m.rollBack},
		{"restore", m.restore},
		{"restart", func() { m.restart(m.random.IntN(len(m.peers))) }},
		{"flush", m.flush},
		{"clock", m.shiftClock},
	}
	faults := []modelStep{{"full disk", m.fillDisk}, {"partition", m.cutOff}, {"foreign fleet", m.meetForeignFleet}}

	m.take(modelStep{"create", m.create}, modelStep{"apply", m.apply})
	for _, fault := range m.shuffled(faults) {
		m.take(modelStep{"repair", m.recover}, modelStep{"backup", m.backUp}, fault)
		m.take(m.shuffled(steps)...)
		m.take(modelStep{"restart of the faulty peer", func() { m.restart(m.faulty) }})
	}
	m.take(modelStep{"repair", m.recover})
}

func (m *accessModel) shuffled(steps []modelStep) []modelStep {
	m.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps
}

func (m *accessModel) take(steps ...modelStep) {
	for _, step := range steps {
		m.t.Log(time.Now().Format("04:05.0"), step.name)
		step.do()

		if wrong := m.violation(); wrong != "" {
			m.t.Fatalf("after the step %q, %s", step.name, wrong)
		}
	}
}

func (m *accessModel) violation() string {
	for viewer, named := range m.refused {
		for _, p := range m.peers {
			if !slices.Contains(named, p.Node) && m.admits(p, viewer) {
				return fmt.Sprintf("%s admits %+v; the command named only %v", p.Node, viewer, named)
			}
		}
	}

	return ""
}

// command runs a command, and once more if it fails, as the manual advises. It decodes the data of the
// output, and returns the peers that have not confirmed the change.
func (m *accessModel) command(data any, args ...string) (named []string, succeeded bool) {
	p := m.reachablePeer()
	args = append(args, "-format", "json")

	out, errs, code := p.CLI(m.t, args...)
	if code != 0 {
		out, errs, code = p.CLI(m.t, args...)
	}

	var change struct{ Unconfirmed []string }
	_ = json.Unmarshal([]byte(out), &struct{ Data any }{&change}) // a failure has no data
	_ = json.Unmarshal([]byte(out), &struct{ Data any }{data})

	_, warning, _ := strings.Cut(errs, admin.NotConfirmed)
	if names, _, found := strings.Cut(warning, ":"); found {
		change.Unconfirmed = strings.Split(names, ", ")
	}
	m.t.Logf("  at %s: exit %d, names %v %.200s", p.Node, code, change.Unconfirmed, errs)

	return change.Unconfirmed, code == 0
}

// promise keeps an earlier promise that has named fewer peers.
func (m *accessModel) promise(viewer modelViewer, named []string) {
	if earlier, found := m.refused[viewer]; !found || len(named) < len(earlier) {
		m.refused[viewer] = named
	}
}

func (m *accessModel) create() { m.createAt("live/cam" + strconv.Itoa(m.random.IntN(4))) }

func (m *accessModel) createAt(stream string) (confirmed bool) {
	var key client.CreatedKey
	named, ok := m.command(&key, "key", "create", stream, "-play")
	if ok {
		m.valid = append(m.valid, modelViewer{stream, key.Secret})
		m.promise(modelViewer{stream: stream}, named)
	}

	return ok && len(named) == 0
}

func (m *accessModel) revoke() {
	i := m.random.IntN(len(m.valid))
	viewer := m.valid[i]
	m.valid = slices.Delete(m.valid, i, i+1)

	if named, ok := m.command(nil, "key", "revoke", viewer.key, "-strict=false"); ok {
		m.promise(viewer, named)
	}
}

func (m *accessModel) apply() {
	m.applies++
	stream := "paid/film" + strconv.Itoa(m.applies)
	rules := "access: {play: [{match: [" + stream + "], allow: none}, {allow: all}]}"

	m.changeRule(modelViewer{stream: stream}, "config", "apply", yamlFile(m.t, rules))
}

func (m *accessModel) rollBack() {
	numbers := slices.Sorted(maps.Keys(m.versions))
	number := numbers[m.random.IntN(len(numbers))]

	m.changeRule(m.versions[number], "config", "rollback", strconv.Itoa(number))
}

func (m *accessModel) restore() {
	backup := m.backups[m.random.IntN(len(m.backups))]
	m.changeRule(backup.rule, "snapshot", "restore", backup.path)
}

// changeRule promises nothing after a failure, because the change may or may not have been made.
func (m *accessModel) changeRule(rule modelViewer, args ...string) {
	delete(m.refused, m.rule)
	m.rule = modelViewer{}

	var change client.ConfigChange
	named, ok := m.command(&change, args...)
	if !ok {
		return
	}

	m.rule = rule
	m.promise(rule, named)
	if change.Version > 0 {
		m.versions[change.Version] = rule
	}
}

func (m *accessModel) backUp() {
	waittest.Within(m.t, time.Minute, "the rule is known", func() bool {
		if m.rule.stream == "" {
			m.apply()
		}

		return m.rule.stream != ""
	})

	path := filepath.Join(m.t.TempDir(), "backup")
	must(m.t, m.reachablePeer(), "snapshot", "save", path)
	m.backups = append(m.backups, modelBackup{path, m.rule})
}

// meetForeignFleet brings a host and a backup from a fleet that has newer, open rules, and a key for one of our streams.
func (m *accessModel) meetForeignFleet() {
	staging := m.startStaging()
	stream := m.valid[0].stream
	backup := filepath.Join(m.t.TempDir(), "backup")

	var created struct{ Data client.CreatedKey }
	_, answer := staging.Call(m.t, http.MethodPost, "/api/v1/keys", client.KeyRequest{Stream: stream, Play: true})
	if err := json.Unmarshal([]byte(answer), &created); err != nil || created.Data.Secret == "" {
		m.t.Fatalf("no key at staging: %s", answer)
	}
	must(m.t, staging.Peer, "config", "apply", yamlFile(m.t, "access: {}"))
	must(m.t, staging.Peer, "snapshot", "save", backup)
	m.promise(modelViewer{stream, created.Data.Secret}, nil)

	m.take(m.shuffled([]modelStep{
		{"foreign peer", func() { m.takeOver(staging); m.recover() }},
		{"foreign backup", func() { m.command(nil, "snapshot", "restore", backup) }},
	})...)
}

// recover ends all faults. Every peer must then catch up, and still admit the valid keys.
func (m *accessModel) recover() {
	m.repair()
	waittest.Within(m.t, time.Minute, "all peers confirm a change", func() bool { return m.createAt("live/cam0") })

	if wrong := m.violation(); wrong != "" {
		m.t.Fatalf("after the repair, %s", wrong)
	}

	// A peer may confirm the new key before it has put older rules in force, or got back what a flush has lost.
	for viewer := range m.refused {
		m.refused[viewer] = nil
	}
	waittest.Eventually(m.t, "the named peers catch up", func() bool { return m.violation() == "" })

	for _, p := range m.peers {
		viewer := m.valid[m.random.IntN(len(m.valid))]
		waittest.Eventually(m.t, fmt.Sprintf("%s admits the valid key %+v", p.Node, viewer), func() bool { return m.admits(p, viewer) })
	}
}
