package reconfig

import (
	"errors"

	"srsx/cmd/srsx/config"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
)

// effectOf returns what a change of the configuration does to this peer's clients. It leaves out the rules
// that cannot match, because the warnings of their file have them, with their lines.
func (m *Manager) effectOf(before, after *config.Config) access.Effect {
	keys := streamkey.In(m.config.Store).Snapshot()
	view := func(c *config.Config) access.View {
		v := access.NewView(c.ClientAccess, c.Hooks.Config(), c.VHosts, keys)
		v.Channels = c.ChannelStreams()

		return v
	}

	effect := access.Compare(view(before), view(after), m.config.Sessions())
	effect.Unmatched = nil
	return effect
}

// ErrEmptyFile refuses a file that a program is just writing, since it would remove all rules and tokens.
var ErrEmptyFile = errors.New("the configuration file is empty, so nothing has changed; to remove all settings, write {} into it")

// Load reads the peer's own configuration again. It returns [ErrEmptyFile] if the file has lost its content.
func (m *Manager) Load() (*config.Config, error) {
	own, err := m.config.Load()
	if err == nil && !own.HasContent && m.state.Load().own.HasContent {
		return nil, ErrEmptyFile
	}
	return own, err
}
