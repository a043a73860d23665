package reconfig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/gate/streamkey"
)

// plan is a change that has been validated.
type plan struct {
	tables  lb.Tables
	current version
	next    *config.Shared
	note    string
	change  client.ConfigChange
}

// Diff validates a request at all peers that answer, and returns its effect.
func (m *Manager) Diff(ctx context.Context, r client.ConfigRequest) (client.ConfigChange, error) {
	p, err := m.plan(ctx, r)
	return p.change, err
}

// Apply is Diff, and then commits the new version and waits for the peers to confirm it. It returns
// lb.ErrConflict if r is not based on the current version.
func (m *Manager) Apply(ctx context.Context, r client.ConfigRequest, by string) (client.ConfigChange, error) {
	p, err := m.plan(ctx, r)
	if err != nil {
		return p.change, err
	}
	return m.commit(ctx, p, by)
}

func (m *Manager) plan(ctx context.Context, r client.ConfigRequest) (plan, error) {
	p, err := m.startPlan(ctx)
	if err != nil {
		return p, err
	}
	if r.Base != nil && *r.Base != p.current.Number {
		return p, fmt.Errorf("%w: the change is based on version %d, but the current one is %d", lb.ErrConflict, *r.Base, p.current.Number)
	}
	if r.To != nil {
		err = p.rollBack(*r.To)
	} else {
		err = p.read(r.Text)
	}
	if err != nil {
		return p, err
	}
	found, err := m.checkAtAllPeers(ctx, p.next)
	p.change.Warnings = append(p.change.Warnings, found.warnings...)
	p.change.Closes = found.closes
	return p, err
}

// startPlan reads the current version, which must not be stale.
func (m *Manager) startPlan(ctx context.Context) (p plan, err error) {
	err = m.config.Group.Barrier(ctx)
	if err != nil {
		return p, err
	}

	p.tables = m.config.Store.Tables()
	p.current, _ = currentVersion(p.tables) // a version that cannot be read can still be replaced
	p.change = client.ConfigChange{Base: p.current.Number, Version: p.current.Number}
	return p, nil
}

// read refuses a text without sections. It is more often a file that was cut off than a wish.
func (p *plan) read(text string) error {
	next, err := config.ParseShared("text", text)
	if err != nil {
		return err
	}
	if len(next.Sections()) == 0 {
		return errors.New("the configuration has no section; to end the shared configuration, roll back to version 0")
	}
	stored, err := config.ParseShared("stored form", next.Text())
	if err != nil || stored.Text() != next.Text() {
		return errors.New("a value has characters that cannot be stored; look for control characters")
	}
	p.change.Warnings = next.Warnings()
	p.setNext(next, "the new version")
	return nil
}

func (p *plan) rollBack(to int) error {
	earlier, err := findVersion(p.tables, to)
	if err != nil {
		return err
	}
	next, err := earlier.parse()
	if err != nil {
		return err
	}
	p.change.Warnings = next.Warnings()
	p.note = "rollback to " + earlier.label()
	p.setNext(next, earlier.label())
	return nil
}

func (p *plan) setNext(next *config.Shared, label string) {
	p.next = next
	before, err := p.current.parse()
	if err != nil {
		before = noShared()
	}
	p.change.Diff = before.Diff(next, p.current.label(), label)
}

func (m *Manager) commit(ctx context.Context, p plan, by string) (client.ConfigChange, error) {
	change := p.change
	if text := p.next.Text(); text != p.current.text {
		change.Version++
		next := version{
			Number: change.Version, Applied: time.Now().UTC().Truncate(time.Second), By: by, Note: p.note, Sections: p.next.Sections(), text: text,
		}
		err := m.config.Store.WriteItems(ctx, writesOf(p.tables, p.current, next)...)
		if errors.Is(err, lb.ErrConflict) {
			return change, fmt.Errorf("%w: another change was applied after version %d", lb.ErrConflict, p.current.Number)
		}
		if err != nil {
			return change, err
		}
	}

	m.follow(ctx)
	if err := m.config.Store.Commit(); err != nil { // an earlier call may have failed to save this version
		return change, err
	}

	if err := m.syncOrigins(ctx); err != nil {
		change.Warnings = append(change.Warnings, "the static origins are not all registered yet: "+err.Error())
	}
	change.Confirmed, change.Unconfirmed = m.confirmations(ctx)
	return change, nil
}

// confirmations waits for the newest version to be in force and saved at each member.
func (m *Manager) confirmations(ctx context.Context) (confirmed, unconfirmed []string) {
	newest, _ := currentVersion(m.config.Store.Tables())
	answers := m.askAll(ctx, callStatus, question{Await: newest.revision}, confirmTimeout)
	for _, name := range m.members(answers) {
		if a := answers[name]; a != nil && a.Revision >= newest.revision && !a.Unsaved {
			confirmed = append(confirmed, name)
		} else {
			unconfirmed = append(unconfirmed, name)
		}
	}
	return confirmed, unconfirmed
}

// findings are what peers say of a valid version.
type findings struct{ warnings, closes []string }

// checkAtAllPeers lets each live peer validate a version against its own release and settings.
func (m *Manager) checkAtAllPeers(ctx context.Context, next *config.Shared) (found findings, err error) {
	answers := m.askAll(ctx, callCheck, question{Text: next.Text()}, checkTimeout)
	refusals := make(map[string][]string) // the peers by their text
	closes := make(map[string][]string)
	remarks := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(answers)) {
		a := answers[name]
		switch {
		case a == nil:
			continue
		case a.Refusal != "":
			refusals[a.Refusal] = append(refusals[a.Refusal], name)
		default:
			for _, text := range a.Closes {
				closes[text] = append(closes[text], name)
			}
			for _, text := range a.Warnings {
				remarks[text] = append(remarks[text], name)
			}
		}
	}
	if len(refusals) > 0 {
		return found, errors.New(withPeers(refusals)[0])
	}
	return findings{withPeers(remarks), withPeers(closes)}, nil
}

// withPeers returns each text followed by the names of its peers, sorted.
func withPeers(peersByText map[string][]string) (texts []string) {
	for _, text := range slices.Sorted(maps.Keys(peersByText)) {
		texts = append(texts, fmt.Sprintf("%s (at %s)", text, someOf(peersByText[text])))
	}
	return texts
}

// someOf lists the first names, and counts the others.
func someOf(names []string) string {
	const maxNamed = 10
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}

// check validates a version at this peer.
func (m *Manager) check(ctx context.Context, text string) (found findings, err error) {
	shared, err := config.ParseShared("text", text)
	if err != nil {
		return found, err
	}
	s := m.state.Load()
	if text == "" && s.own.RequireConfig {
		return found, errors.New("without a shared configuration, -require-config would refuse all clients")
	}
	next, err := s.own.With(shared)
	if err != nil {
		return found, err
	}
	next = next.WithAdded(s.added)
	if shared.Has("origins") || shared.Has("limits") {
		err = m.config.CheckOrigins(next)
		if err != nil {
			return found, err
		}
	}
	err = next.CheckChannels()
	if err != nil {
		return found, err
	}
	warnings, err := next.CheckSharedHosts(ctx, net.DefaultResolver)
	if shared.Has("channels") {
		warnings = slices.Concat(warnings, fileWarnings(next), next.HiddenChannels())
	}
	edgeTokens := len(next.Access().EdgeTokens()) + len(streamkey.In(m.config.Store).EdgeTokens())
	if shared.Has("limits") && edgeTokens > 0 {
		warnings = append(warnings, "the shared limits do not apply at edges with a token; set limits in the file of each edge")
	}
	for _, section := range next.EffectiveSections() {
		wasShared := s.shared.Has(section.Name)
		switch {
		case section.Replaces != "" && !wasShared:
			warnings = append(warnings, section.Name+" replaces the whole section of the peer's own file")
		case wasShared && !shared.Has(section.Name):
			warnings = append(warnings, section.Name+" is no longer shared, so the peer's own file decides")
		}
	}

	effect := m.effectOf(s.effective, next)
	return findings{append(warnings, effect.Warnings()...), effect.Closes}, err
}

// fileWarnings examines the files of the channels. One that is missing stops no version: its channel has
// other inputs, and tries again.
func fileWarnings(next *config.Config) []string {
	const maxWarnings = 20
	warnings, errs := next.ExamineChannelFiles()
	for _, err := range errs {
		warnings = append(warnings, err.Error())
	}
	return warnings[:min(len(warnings), maxWarnings)]
}

// Restore makes the shared configuration of a restored backup the current one, as a new version. A
// backup without one changes nothing, so that it never removes all rules.
func (m *Manager) Restore(ctx context.Context, backup lb.Tables) (change client.ConfigChange, err error) {
	saved, err := currentVersion(backup)
	if err != nil || saved.text == "" {
		return change, err
	}

	p, err := m.startPlan(ctx)
	if err != nil {
		return change, err
	}
	p.next, err = saved.parse()
	if err != nil {
		return change, err
	}
	p.note = saved.label() + " of a backup"

	return m.commit(ctx, p, "restore")
}

// CheckBackup returns an error if a peer would refuse the shared configuration of a backup.
func (m *Manager) CheckBackup(ctx context.Context, backup lb.Tables) error {
	if backup.Len() == 0 {
		return nil
	}
	saved, err := currentVersion(backup)
	if err != nil {
		return err
	}
	content, err := saved.parse()
	if err != nil {
		return fmt.Errorf("the backup's shared configuration: %w", err)
	}
	if saved.text == "" {
		return nil
	}
	if _, err := m.checkAtAllPeers(ctx, content); err != nil {
		return fmt.Errorf("the backup's shared configuration: %w", err)
	}
	return nil
}
