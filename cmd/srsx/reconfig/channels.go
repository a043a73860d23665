package reconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/channel/control"
)

// channelTable has an [client.ChannelRequest] in JSON for each added channel, by stream. Each has a row of its
// own, so that it conflicts with no other channel and with no version of the configuration.
const channelTable = "channels"

func addedChannels() lb.Table {
	return lb.Table{
		Name: channelTable, RestrictsAccess: true, Expiry: control.TombstoneExpiry,
		Content:  func(row lb.Item) string { return row.Value },
		Describe: func(row lb.Item) string { return "the channel " + row.Key },
	}
}

// followChannels puts the added channels in force. It reads each row only once.
func (m *Manager) followChannels(ctx context.Context) {
	m.update(func(s *state) {
		rows := make(map[lb.Item]control.Definition, len(s.rows))
		var added []control.Definition
		hasNew := false

		for row := range m.config.Store.Tables().Scan(channelTable, "") {
			d, isKnown := s.rows[row]
			if !isKnown {
				d = m.readChannel(ctx, row)
				hasNew = true
			}

			rows[row] = d
			if !d.Name.IsZero() {
				added = append(added, d)
			}
		}
		if !hasNew && len(rows) == len(s.rows) {
			return
		}

		s.rows = rows
		s.added = added
		s.effective = s.effective.WithAdded(added)
		m.config.EnforceChannels(s.effective)
	})
}

// readChannel returns the zero value for a row that only a later release can read. Other peers then run it.
func (m *Manager) readChannel(ctx context.Context, row lb.Item) control.Definition {
	var request client.ChannelRequest
	_ = json.Unmarshal([]byte(row.Value), &request) // it then has no inputs

	d, err := config.ReadAddedChannel(row.Key, request)
	if err != nil {
		m.config.Log.WarnContext(ctx, "check the configuration", "why", fmt.Sprintf("this peer cannot run the channel %s: %v", row.Key, err))
		return control.Definition{}
	}

	return d
}

// AddChannel implements [admin.Configuration].
func (m *Manager) AddChannel(ctx context.Context, name lb.Stream, r client.ChannelRequest) (warnings []string, err error) {
	d, err := config.ReadAddedChannel(name.String(), r)
	if err != nil {
		return nil, err
	}

	resolving, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	before := m.Current()
	next, warnings, err := before.Adding(resolving, d, net.DefaultResolver)
	if err != nil {
		return nil, err
	}

	r.Try = false               // it is no part of the channel
	value, _ := json.Marshal(r) // cannot fail
	old, err := m.writeChannel(ctx, d.Name, string(value))
	if old != "" && old != string(value) {
		warnings = append(warnings, "this replaces the earlier channel "+d.Name.Short())
	}

	return append(warnings, m.effectOf(before, next).Warnings()...), err
}

// RemoveChannel implements [admin.Configuration].
func (m *Manager) RemoveChannel(ctx context.Context, name lb.Stream) error {
	old, err := m.writeChannel(ctx, name, "")
	if err != nil || old != "" {
		return err
	}

	if _, isListed := m.Current().ChannelStreams()[name]; isListed {
		return fmt.Errorf("%w: the section channels of the configuration has %s; remove it there", lb.ErrConflict, name.Short())
	}

	return fmt.Errorf("channel %s: %w", name.Short(), lb.ErrNotFound)
}

// writeChannel sets a row, or deletes it if value is empty. Of two writes at once, the later one wins.
func (m *Manager) writeChannel(ctx context.Context, name lb.Stream, value string) (old string, err error) {
	const timeout = 5 * time.Second

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer m.followChannels(ctx)

	for {
		err = m.config.Group.Barrier(ctx)
		if err != nil {
			return "", err
		}

		row, _ := m.config.Store.Tables().Get(channelTable, name.String())
		if row.Value == value {
			return value, m.config.Store.Commit()
		}

		err = m.config.Store.WriteItems(ctx, lb.ItemWrite{Table: channelTable, Key: name.String(), Value: value, Revision: row.Revision})
		if !errors.Is(err, fsm.ErrStale) || ctx.Err() != nil {
			return row.Value, err
		}
	}
}
