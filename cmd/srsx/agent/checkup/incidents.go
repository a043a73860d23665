package checkup

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/proxy/admin/doctor"
)

// incidentMemory is how long doctor shows a fault after its last log line.
const incidentMemory = 10 * time.Minute

// incidentSteps has the next step for each log message about a fault that leaves no state for doctor to read.
func incidentSteps() map[string]string {
	const (
		checkDisk  = "check the free space and the permissions of -data-dir"
		checkPeers = "give all peers the same -cluster-name, -encrypt and -tls-ca, and each its own -node and -data-dir"
		checkHook  = "check http_hooks in that origin's srs.conf, and its token; srsx origin list must show the origin"
		checkTLS   = "correct the files of -tls-ca, -tls-cert and -tls-key"
		checkRedis = "turn on persistence in Redis, and set maxmemory-policy noeviction"
	)
	return map[string]string{
		"accept failed":                    "raise the limit of open files, and restart the peer",
		"cannot read the known peers":      checkDisk,
		"cannot save the known peers":      checkDisk,
		"cannot commit the cluster id":     "srsx members shows missing peers",
		"heartbeat has an unknown key":     "correct heartbeat.device_id in that origin's srs.conf",
		"origin not removed yet":           "run srsx reload there, or srsx origin remove",
		"peer is left as it is":            "srsx members shows its state; srsx force-leave removes a peer that is lost for good",
		"result of the reload not saved":   checkDisk,
		"origin's hook ignored":            checkHook,
		"origin's hook refused":            checkHook,
		"other peers will refuse this one": checkTLS,
		"panic recovered":                  "run srsx debug there, and report the fault with that file",
		"peer not accepted":                checkPeers,
		"peer refused":                     checkPeers,
		"snapshot cannot be read":          "check the disk of -data-dir",
		"snapshot failed":                  checkDisk,
		"systemd not notified":             "check Type=notify in the unit, and NOTIFY_SOCKET",

		"not restarted, this process goes on": "correct what the new process has logged (srsx agent -config FILE -check tests a file), and send SIGUSR2 again",

		"the last changes of keys or rules may be lost": "check srsx key list and srsx config history, and repeat what is missing",

		"changed certificates do not load; the old ones stay in use": checkTLS,

		"this peer belongs to a cluster and runs without it: start it with -lb raft": "restart it with -lb raft, or with an empty -data-dir",

		"origin did not take a moved or copied stream": "read that origin's log: it must accept the encoder's password, token and codecs",

		"Redis had lost entries of the log: this peer restored them":   checkRedis,
		"the log in Redis has diverged: proposing lost commands again": checkRedis,
		"the Raft log is missing: this peer joins as an empty one":     "keep -data-dir on a disk that outlives a restart",

		"log entry cannot be read; this peer's state stays as it was before it": "upgrade this peer to the release of the others",
		"the process that had taken over has ended: sessions over TCP go on":    "read why it has ended in the log, and restart the peer",
		"this peer was declared gone; start it again to rejoin":                 "restart it",

		"a peer wants to join, but this one runs without a cluster: start it with -bootstrap-expect 1": "do so, or correct -join at that peer",
	}
}

// Incidents keeps the last log line of each message of [incidentSteps]. It is safe for concurrent use.
type Incidents struct {
	steps map[string]string

	mu   sync.Mutex
	last map[string]slog.Record // guarded by mu
}

// NewIncidents returns an empty list.
func NewIncidents() *Incidents {
	return &Incidents{steps: incidentSteps(), last: make(map[string]slog.Record)}
}

func (in *Incidents) findings() (findings []doctor.Finding) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, message := range slices.Sorted(maps.Keys(in.last)) {
		line := in.last[message]
		age := time.Since(line.Time)
		if age > incidentMemory {
			continue
		}

		what := fmt.Appendf(nil, "%s ago: %s", age.Round(time.Second), message)
		for attr := range line.Attrs {
			if slices.Contains([]string{"peer", "addr", "client", "origin_name", "stream", "err", "reason", "warning"}, attr.Key) {
				what = fmt.Appendf(what, "; %s: %s", attr.Key, attr.Value)
			}
		}

		findings = append(findings, doctor.Warning("log", string(what), in.stepFor(message, string(what))))
	}

	return findings
}

// stepFor returns the next step for a message. what is its whole line.
func (in *Incidents) stepFor(message, what string) string {
	if strings.Contains(what, "belongs to cluster") { // no setting cures that
		return "these peers are in two clusters: stop the one that should join, empty its -data-dir, and start it without -bootstrap-expect"
	}

	return in.steps[message]
}

// Handler returns the handler that feeds the incidents, whatever -log-level is.
func (in *Incidents) Handler() slog.Handler { return incidentHandler{Incidents: in} }

type incidentHandler struct {
	*Incidents

	attrs []slog.Attr
}

func (incidentHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h incidentHandler) WithGroup(string) slog.Handler { return h }

func (h incidentHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return incidentHandler{h.Incidents, slices.Concat(h.attrs, attrs)}
}

func (h incidentHandler) Handle(_ context.Context, line slog.Record) error {
	if h.steps[line.Message] == "" {
		return nil
	}

	line = line.Clone()
	line.AddAttrs(h.attrs...)

	h.mu.Lock()
	defer h.mu.Unlock()
	h.last[line.Message] = line
	return nil
}
