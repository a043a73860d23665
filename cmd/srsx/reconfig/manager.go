// Package reconfig decides which configuration is in force at a peer, and changes it while the peer
// runs. That configuration has two sources: the peer's own, which a reload reads again, and the one
// that the cluster shares, which is an item of the replicated state. A change of either takes the same
// path, through [Config.Enforce].
//
// It also writes new shared versions (apply.go), keeps the added channels (channels.go), and compares the peers (peers.go).
package reconfig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/channel/control"
	"srsx/proxy/session/sessions"
)

// Config configures a [Manager].
type Config struct {
	Node    string
	Started *config.Config // the peer's own configuration at its start
	Load    func() (*config.Config, error)
	Store   lb.Store
	Log     *slog.Logger

	// Enforce puts next in force at this peer. own is next without the shared sections. It must not wait
	// for other hosts.
	Enforce func(next, own *config.Config)
	// EnforceChannels is Enforce for a change of the added channels only.
	EnforceChannels func(next *config.Config)
	// SyncOrigins makes the cluster's static origins match [Manager.Current].
	SyncOrigins func(ctx context.Context) error
	// CheckOrigins returns an error if SyncOrigins would refuse a configuration.
	CheckOrigins func(next *config.Config) error
	// Sessions returns the open sessions of this peer.
	Sessions func() []sessions.Info
	// CheckStore returns an error if Store has the rules of the wrong cluster. It must be fast. Optional.
	CheckStore func() error

	Group *group.Group
}

// Manager is safe for concurrent use. It needs [Manager.Start] and [Manager.Run].
type Manager struct {
	config       Config
	mu           sync.Mutex // held while the state changes
	state        atomic.Pointer[state]
	reloading    sync.Mutex
	originsStale chan struct{}
	scraped      scrapeCache
}

// state is what is in force. It is immutable.
type state struct {
	own       *config.Config // from the last reload that has succeeded
	effective *config.Config
	digests   map[string]string
	restart   []string       // changed settings that a reload cannot apply
	version   version        // the newest shared one that is in force
	shared    *config.Shared // its content
	invalid   error          // why a newer version is not in force
	caughtUp  bool           // the peer knows whether the cluster has a shared configuration

	added []control.Definition
	rows  map[lb.Item]control.Definition // of channelTable

	reloaded    time.Time
	reloadError error
	originError error

	replaced chan struct{} // closed when there is a newer state
}

// New returns a manager that holds all clients until [Manager.CaughtUp] is called.
func New(c Config) *Manager {
	m := &Manager{config: c, originsStale: make(chan struct{}, 1)}
	m.state.Store(&state{own: c.Started, effective: c.Started, shared: noShared(), replaced: make(chan struct{})})

	callStatus.Handle(c.Group, m.answerStatus)
	callCheck.Handle(c.Group, m.answerCheck)

	return m
}

// Current returns the configuration in force. Only its sections and the settings that a reload can
// change are meaningful.
func (m *Manager) Current() *config.Config { return m.state.Load().effective }

// update replaces the state by a changed copy.
func (m *Manager) update(change func(next *state)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.state.Load()
	next := *old
	next.replaced = make(chan struct{})
	change(&next)
	m.state.Store(&next)
	close(old.replaced)
}

// enforce puts a combination in force, and records it in s. After an error nothing has changed.
func (m *Manager) enforce(s *state, own *config.Config, shared *config.Shared) error {
	effective, err := own.With(shared)
	if err != nil {
		return err
	}
	effective = effective.WithAdded(s.added)
	m.config.Enforce(effective, own)
	s.own = own
	s.restart = m.config.Started.NeedsRestart(own)
	s.shared = shared
	s.effective = effective
	s.digests = effective.Digests(m.config.Started)
	return nil
}

// Start puts the version in force that the peer has from its previous run. Call it before the
// peer accepts clients.
func (m *Manager) Start(ctx context.Context) {
	m.update(func(s *state) { s.digests = s.effective.Digests(m.config.Started) })
	m.follow(ctx)
	m.followChannels(ctx)
}

// CaughtUp tells the manager that the store has what the cluster had at this peer's start.
func (m *Manager) CaughtUp(ctx context.Context) {
	m.follow(ctx)
	m.followChannels(ctx)
	m.update(func(s *state) { s.caughtUp = true })
	if err := m.Held(); err != nil {
		m.config.Log.WarnContext(ctx, "clients are refused", "why", err)
	}
}

// Run follows the shared configuration until ctx ends.
func (m *Manager) Run(ctx context.Context) {
	changed := func() <-chan struct{} { return m.config.Store.WatchTable(table) }
	channelsChanged := func() <-chan struct{} { return m.config.Store.WatchTable(channelTable) }

	// These are separate jobs, so that new rules never wait for the origins of older ones.
	jobs.Run(ctx,
		jobs.Job{Name: "config.follow", AtStart: true, Watch: changed, Do: jobs.Func(m.follow)},
		jobs.Job{Name: "config.channels", AtStart: true, Watch: channelsChanged, Do: jobs.Func(m.followChannels)},
		jobs.Job{Name: "config.origins", Wake: m.originsStale, Backoff: jobs.Backoff{Min: time.Second}, Do: m.updateOrigins},
	)
}

// follow puts the newest shared version in force. If it cannot, the peer refuses clients, because the
// version may have rules that the previous one lacks.
func (m *Manager) follow(ctx context.Context) {
	changed := false
	m.update(func(s *state) {
		newest, err := currentVersion(m.config.Store.Tables())
		if err == nil && newest.revision == s.version.revision {
			return
		}
		var shared *config.Shared
		if err == nil {
			shared, err = newest.parse()
		}
		if err == nil {
			err = m.enforce(s, s.own, shared)
		}
		if err != nil {
			s.invalid = fmt.Errorf("version %d of the shared configuration is not valid at this peer: %w", newest.Number, err)
			m.config.Log.ErrorContext(ctx, "shared configuration not applied: clients are refused", "version", newest.Number, "err", err)
			return
		}
		changed = true
		s.invalid = nil
		s.version = newest
		m.config.Log.InfoContext(ctx, "shared configuration applied", "version", newest.Number, "by", newest.By, "sections", shared.Sections())
	})
	if changed {
		m.markOriginsStale()
	}
}

func (m *Manager) markOriginsStale() { jobs.Signal(m.originsStale) }

// updateOrigins returns only an error that a retry can mend. The doctor shows the others.
func (m *Manager) updateOrigins(ctx context.Context) error {
	if err := m.AwaitCaughtUp(ctx); err != nil {
		return err
	}

	if err := m.syncOrigins(ctx); errors.Is(err, lb.ErrUndecided) {
		return err
	}

	return nil
}

// syncOrigins waits with the origins of the peer's file until it is known that they are not replaced.
func (m *Manager) syncOrigins(ctx context.Context) error {
	if !m.state.Load().caughtUp {
		m.markOriginsStale()
		return nil
	}
	err := m.config.SyncOrigins(ctx)
	m.update(func(s *state) { s.originError = err })
	return err
}

// Reload reads the peer's own configuration again. An invalid one changes nothing. The result stays in
// the peer's status until the next reload.
func (m *Manager) Reload(ctx context.Context) (result client.Reloaded, err error) {
	m.reloading.Lock()
	defer m.reloading.Unlock()
	defer m.update(func(s *state) {
		s.reloaded = time.Now()
		s.reloadError = err
	})
	log := m.config.Log
	before := m.Current()
	own, err := m.Load()
	if err == nil {
		m.update(func(s *state) { err = m.enforce(s, own, s.shared) })
	}
	if err != nil {
		log.ErrorContext(ctx, "configuration not reloaded", "err", err)
		return result, fmt.Errorf("not reloaded: %w", err)
	}
	m.follow(ctx) // a version that was not valid may be so now
	s := m.state.Load()
	result = client.Reloaded{Restart: s.restart, Warnings: slices.Concat(s.replacedSections(), own.Warnings, fileWarnings(s.effective))}

	effect := m.effectOf(before, s.effective)
	result.Warnings = slices.Concat(result.Warnings, s.effective.HiddenChannels(), effect.Warnings())
	result.Closes = effect.Closes
	for _, line := range result.Closes {
		log.InfoContext(ctx, "access changed", "what", line)
	}
	for _, warning := range result.Warnings {
		log.WarnContext(ctx, "check the configuration", "why", warning)
	}
	err = m.syncOrigins(ctx)
	if err != nil {
		m.markOriginsStale()
		log.ErrorContext(ctx, "configuration not reloaded whole", "err", err)
		return result, fmt.Errorf("reloaded, except for the static origins: %w", err)
	}
	c := s.effective
	log.InfoContext(ctx, "configuration reloaded", "static_origins", len(c.StaticOrigins), "rules", len(c.Rules),
		"publish_rules", len(c.ClientAccess.Publish), "play_rules", len(c.ClientAccess.Play))
	if len(result.Restart) > 0 {
		log.WarnContext(ctx, "changed settings wait for a restart", "settings", result.Restart)
	}
	return result, nil
}

// replacedSections warns of each section of the peer's file that has no effect.
func (s *state) replacedSections() (warnings []string) {
	for _, section := range s.effective.EffectiveSections() {
		if section.Replaces != "" {
			warnings = append(warnings, fmt.Sprintf("%s: %s has no effect, because the shared configuration has this section", section.Replaces, section.Name))
		}
	}
	return warnings
}

// Effective returns what is in force, without secrets.
func (m *Manager) Effective() client.EffectiveConfig {
	s := m.state.Load()
	return client.EffectiveConfig{
		Node: m.config.Node, Shared: s.version.view(s.shared), Problem: textOf(s.held()),
		Sections: s.effective.EffectiveSections(), Settings: s.effective.EffectiveSettings(m.config.Started),
	}
}

// ErrCatchingUp is the reason of [Manager.Held] before [Manager.CaughtUp].
var ErrCatchingUp = fmt.Errorf("%w: this peer has not read the cluster's state yet", lb.ErrUndecided)

// heldError gives operators the cause, and clients a fixed reason.
type heldError struct{ error }

func (heldError) Unwrap() error {
	return proxy.Refusal{Status: http.StatusServiceUnavailable, Retryable: true, Reason: "peer has no configuration"}
}

var errRequired = errors.New("-require-config is set, and the cluster has no shared configuration; run srsx config apply FILE")

// Held returns why this peer must not admit clients, or nil.
func (m *Manager) Held() error {
	if m.config.CheckStore != nil {
		if err := m.config.CheckStore(); err != nil {
			return heldError{err}
		}
	}

	return m.state.Load().held()
}

func (s *state) held() error {
	switch {
	case !s.caughtUp:
		return ErrCatchingUp
	case s.invalid != nil:
		return heldError{s.invalid}
	case s.own.RequireConfig && s.version.text == "":
		return heldError{errRequired}
	default:
		return nil
	}
}

// Await is Held, but waits while the peer is catching up.
func (m *Manager) Await(ctx context.Context) error {
	if err := m.AwaitCaughtUp(ctx); err != nil {
		return err
	}
	return m.Held()
}

// AwaitCaughtUp returns nil after [Manager.CaughtUp], or ErrCatchingUp if ctx ends first.
func (m *Manager) AwaitCaughtUp(ctx context.Context) error {
	if !m.await(ctx, func(s *state) bool { return s.caughtUp }) {
		return ErrCatchingUp
	}
	return nil
}

// await reports whether the state meets a condition before ctx ends.
func (m *Manager) await(ctx context.Context, condition func(*state) bool) bool {
	for {
		s := m.state.Load()
		if condition(s) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-s.replaced:
		}
	}
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
