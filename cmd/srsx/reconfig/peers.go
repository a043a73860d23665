package reconfig

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"srsx/lb/group"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
)

const (
	statusTimeout  = time.Second
	confirmTimeout = 2 * statusTimeout
	checkTimeout   = 3 * statusTimeout
	// answerTimeout bounds the work for an answer, so that it arrives within the last two.
	answerTimeout = confirmTimeout * 3 / 4
)

const (
	callStatus = group.Call[question, answer](group.ConfigStatus)
	callCheck  = group.Call[question, answer](group.ConfigCheck)
)

type question struct {
	Await uint64 `json:"await,omitempty"` // status: first wait for this revision to be in force
	Text  string `json:"yaml,omitempty"`  // check
}

type answer struct {
	Status   *client.PeerConfig `json:"status"`
	Revision uint64             `json:"revision"`
	Digests  map[string]string  `json:"digests"`
	// RunsChannels is always true. Without it, a peer of 0.7.0 refuses to share the section "channels".
	RunsChannels bool `json:"runs_channels,omitempty"`
	// Unsaved means that the awaited revision is not on the peer's disk.
	Unsaved bool `json:"unsaved,omitempty"`

	Refusal  string   `json:"refusal,omitempty"` // check
	Warnings []string `json:"warnings,omitempty"`
	Closes   []string `json:"closes,omitempty"`
}

func (m *Manager) answerStatus(ctx context.Context, q question) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	m.await(ctx, func(s *state) bool { return s.version.revision >= q.Await })

	s := m.state.Load()
	reloadError, _, _ := strings.Cut(textOf(s.reloadError), "; allowed: ") // the list of all keys would bury the cause
	a := answer{Revision: s.version.revision, Digests: s.digests, RunsChannels: true, Status: &client.PeerConfig{
		Version: s.version.Number, Problem: textOf(s.held()), OriginError: textOf(s.originError),
		ReloadError: reloadError, Reloaded: s.reloaded.UTC().Truncate(time.Second), Restart: s.restart,
	}}
	a.Unsaved = q.Await > 0 && m.config.Store.Save() != nil

	return a, nil
}

func (m *Manager) answerCheck(ctx context.Context, q question) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	a, err := m.answerStatus(ctx, q)

	found, refusal := m.check(ctx, q.Text)
	a.Warnings = found.warnings
	a.Closes = found.closes
	a.Refusal = textOf(refusal)

	return a, err
}

// askAll returns the answers of all live peers by name. That of a silent peer is nil.
func (m *Manager) askAll(ctx context.Context, call group.Call[question, answer], q question, timeout time.Duration) map[string]*answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	answers := make(map[string]*answer)
	for reply := range call.AskEach(ctx, m.config.Group.All(), q) {
		answers[reply.Peer] = nil
		if reply.Answer.Status != nil {
			answers[reply.Peer] = &reply.Answer
		}
	}

	return answers
}

// members returns the names of the peers that were asked and of those that are down, sorted.
func (m *Manager) members(answers map[string]*answer) []string {
	names := slices.AppendSeq(m.config.Group.Names(), maps.Keys(answers))
	slices.Sort(names)
	return slices.Compact(names)
}

// Peers returns the state of each member's configuration, by name.
func (m *Manager) Peers(ctx context.Context) []client.PeerConfig {
	peers, _ := m.compare(ctx)
	return peers
}

// difference is a section or setting that is not equal on all peers.
type difference struct {
	name   string
	groups [][]string // of peers that agree, the largest first
}

// outliers returns the peers outside the largest group, or all if two groups are the largest.
func (d difference) outliers() []string {
	if len(d.groups[0]) > len(d.groups[1]) {
		return slices.Concat(d.groups[1:]...)
	}
	return slices.Concat(d.groups...)
}

func (m *Manager) compare(ctx context.Context) (peers []client.PeerConfig, differences []difference) {
	answers := m.askAll(ctx, callStatus, question{}, statusTimeout)
	differences = findDifferences(answers)
	for _, d := range differences {
		for _, name := range d.outliers() {
			status := answers[name].Status
			status.Differs = append(status.Differs, d.name)
		}
	}
	for _, name := range m.members(answers) {
		peer := client.PeerConfig{Silent: true}
		if a := answers[name]; a != nil {
			peer = *a.Status
		}
		peer.Name = name
		peers = append(peers, peer)
	}
	return peers, differences
}

// findDifferences leaves out the peers that refuse clients, and what a peer's release does not report.
func findDifferences(answers map[string]*answer) (differences []difference) {
	peersByDigest := make(map[string]map[string][]string) // by section or setting
	for _, peer := range slices.Sorted(maps.Keys(answers)) {
		a := answers[peer]
		if a == nil || a.Status.Problem != "" {
			continue
		}
		for name, digest := range a.Digests {
			if peersByDigest[name] == nil {
				peersByDigest[name] = make(map[string][]string)
			}
			peersByDigest[name][digest] = append(peersByDigest[name][digest], peer)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(peersByDigest)) {
		groups := slices.SortedFunc(maps.Values(peersByDigest[name]), func(a, b []string) int {
			if len(a) != len(b) {
				return len(b) - len(a)
			}
			return strings.Compare(a[0], b[0])
		})
		if len(groups) > 1 {
			differences = append(differences, difference{name, groups})
		}
	}
	return differences
}

// Findings returns the doctor's findings about the configuration of all peers.
func (m *Manager) Findings(ctx context.Context) (findings []doctor.Finding) {
	peers, differences := m.compare(ctx)
	var compared, silent []string
	for _, p := range peers {
		if p.Silent {
			silent = append(silent, p.Name)
			continue
		}
		compared = append(compared, p.Name)
		findings = append(findings, peerFindings(p)...)
	}
	for _, d := range differences {
		findings = append(findings, d.finding())
	}
	if len(findings) == 0 && len(compared) > 1 {
		findings = append(findings, doctor.Finding{Check: "configuration", Level: doctor.OK, What: "is equal at " + someOf(compared)})
	}
	if len(silent) > 0 {
		findings = append(findings, doctor.Finding{
			Check: "configuration", Level: doctor.Unknown, What: "is not known of " + someOf(silent) + ": no answer",
		})
	}
	return findings
}

func (d difference) finding() doctor.Finding {
	var groups []string
	for _, peers := range d.groups {
		groups = append(groups, someOf(peers))
	}
	return doctor.Finding{
		Check: "configuration", Level: doctor.Warn,
		What: fmt.Sprintf("%s differs between peers: one at %s", d.name, strings.Join(groups, "; another at ")),
		Do:   "compare srsx config show at these peers; srsx config apply FILE gives all of them the same sections",
	}
}

func peerFindings(p client.PeerConfig) (findings []doctor.Finding) {
	add := func(check string, level doctor.Level, what, do string) {
		findings = append(findings, doctor.Finding{Check: check, Level: level, What: p.Name + " " + what, Do: do})
	}
	switch p.Problem {
	case "":
	case ErrCatchingUp.Error(): // the checks of the cluster give the cause
	default:
		add("configuration", doctor.Bad, "refuses all clients: "+p.Problem, "srsx config apply FILE, or srsx config rollback")
	}
	switch {
	case p.ReloadError != "":
		add("reload", doctor.Warn, fmt.Sprintf("at %s: %s", p.Reloaded.Format(time.RFC3339), p.ReloadError), "correct it, then run srsx reload at "+p.Name)
	case p.OriginError != "":
		add("configuration", doctor.Warn, "has not registered all static origins: "+p.OriginError, "srsx origin list")
	}
	if len(p.Restart) > 0 {
		add("reload", doctor.Warn, "has changed settings that wait for a restart: "+strings.Join(p.Restart, ", "), "restart it; SIGUSR2 keeps its sessions")
	}
	return findings
}
