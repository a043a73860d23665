package reconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/admin/client"
)

// A service manager knows a peer's process and directory, but not its system API, which may be off,
// at any port or behind TLS. So a reload by SIGHUP leaves its result in a file.

const (
	resultFile = "last-reload"
	// signalTimeout allows for a reload that waits for the cluster.
	signalTimeout = 30 * time.Second
)

// signalResult is the content of resultFile.
type signalResult struct {
	client.Reloaded

	Started time.Time `json:"started"`
	Error   string    `json:"error,omitempty"`
}

// ReloadOnSignal is Reload for SIGHUP. It leaves the result in the data directory, and in systemd's
// state directory: a drop-in may change -data-dir in ExecStart and not in ExecReload.
func (m *Manager) ReloadOnSignal(ctx context.Context) {
	started := time.Now()
	reloaded, err := m.Reload(ctx)
	encoded, _ := json.Marshal(signalResult{reloaded, started, textOf(err)}) // cannot fail
	c := m.config.Started
	for _, dir := range slices.Compact(append([]string{c.DataDir}, filepath.SplitList(c.StateDirectory)...)) {
		if err := os.WriteFile(filepath.Join(dir, resultFile), append(encoded, '\n'), 0o600); err != nil {
			m.config.Log.WarnContext(ctx, "result of the reload not saved", "err", err, "next", "check the free space and the permissions of -data-dir")
		}
	}
}

// ReloadBySignal sends SIGHUP to a peer on this host, and waits for the result.
func ReloadBySignal(ctx context.Context, pid int, dataDir string) (client.Reloaded, error) {
	const pollInterval = 20 * time.Millisecond
	if _, err := os.ReadDir(dataDir); err != nil {
		return client.Reloaded{}, fmt.Errorf("-data-dir: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, signalTimeout)
	defer cancel()
	sent := time.Now()
	for signal := syscall.SIGHUP; ; signal = 0 { // signal 0 only checks that the process still runs
		if err := syscall.Kill(pid, signal); err != nil {
			return client.Reloaded{}, fmt.Errorf("process %d: %w", pid, err)
		}

		if !jobs.Sleep(ctx, pollInterval) {
			return client.Reloaded{}, fmt.Errorf("process %d left no result in %s; see its log", pid, dataDir)
		}

		var result signalResult
		content, _ := os.ReadFile(filepath.Join(dataDir, resultFile)) // it may be missing or half written yet
		if json.Unmarshal(content, &result) != nil || result.Started.Before(sent) {
			continue
		}
		if result.Error != "" {
			return result.Reloaded, errors.New(result.Error)
		}
		return result.Reloaded, nil
	}
}
