// Package proxytest has what the tests of most packages need: a log, and checks for leaks and panics.
// It imports little of srsx, so that small test binaries stay small.
package proxytest

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"srsx/test/kit/waittest"
)

// Timeout bounds every wait of a test. It is long, so that tests pass on a busy machine.
const Timeout = waittest.Timeout

// Log collects what was logged. It is safe for concurrent use.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns all that was logged so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Lines returns the logged lines that contain all texts.
func (l *Log) Lines(texts ...string) []string {
	var found []string
	for line := range strings.Lines(l.String()) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			found = append(found, line)
		}
	}
	return found
}
