package client

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

// ConfigVersion is one version of the shared configuration. Version 0 stands for none.
type ConfigVersion struct {
	Version  int       `json:"version"`          // its number, from 1; 0: there is no shared configuration
	Applied  time.Time `json:"applied,omitzero"` // when it was written
	By       string    `json:"by,omitempty"`     // the name of the token that wrote it, or "this host"
	Note     string    `json:"note,omitempty"`   // a remark, such as "rollback to version 2"
	Sections []string  `json:"sections"`         // the names of its sections
	Text     string    `json:"text,omitempty"`   // YAML without secrets; not in lists
}

// EffectiveConfig is what is in force at one peer. It has no secrets.
type EffectiveConfig struct {
	Node     string          `json:"node"`              // the peer's name
	Shared   ConfigVersion   `json:"shared"`            // the version of the shared configuration in force
	Sections []ConfigSection `json:"sections"`          // the sections in force
	Settings []ConfigSetting `json:"settings"`          // the settings in force
	Problem  string          `json:"problem,omitempty"` // why the peer refuses clients
}

// ConfigSection is a section in force, such as "access".
type ConfigSection struct {
	Name     string `json:"name"`               // the section's key, such as access
	Source   string `json:"source"`             // where it comes from: "shared", FILE:LINE or "default"
	Replaces string `json:"replaces,omitempty"` // FILE:LINE of the peer's own section, which has no effect
	Text     string `json:"text"`               // YAML without secrets
}

// ConfigSetting is a setting in force, such as "rtmp".
type ConfigSetting struct {
	Name    string `json:"name"`              // the setting's name, such as rtmp
	Value   string `json:"value"`             // its value, without secrets
	Source  string `json:"source"`            // where it comes from: the flag, the variable, FILE:LINE or "default"
	Restart bool   `json:"restart,omitempty"` // it has been changed, and a restart would apply that
}

// ConfigRequest asks for a new version of the shared configuration. It has either Text or To.
type ConfigRequest struct {
	Text string `json:"text,omitempty"` // the new configuration as YAML, without @FILE; not with To
	To   *int   `json:"to,omitempty"`   // an earlier version to return to; 0: no shared configuration
	// Base is the current version as the caller knows it. A write needs it, and fails with status 409
	// if there is a newer one.
	Base *int `json:"base,omitempty"`
}

// ConfigChange is the effect of a [ConfigRequest].
type ConfigChange struct {
	Base        int      `json:"base"`                  // the version before
	Version     int      `json:"version"`               // the version after; Base if nothing was written
	Diff        string   `json:"diff"`                  // a unified diff, without secrets; empty: no difference
	Warnings    []string `json:"warnings,omitempty"`    // what the operator should know about this change
	Closes      []string `json:"closes,omitempty"`      // what becomes closed to clients; what opens is a warning
	Confirmed   []string `json:"confirmed,omitempty"`   // after a write, the peers at which Version is in force
	Unconfirmed []string `json:"unconfirmed,omitempty"` // after a write, the peers that have not confirmed it
}

// PeerConfig is the state of one peer's configuration.
type PeerConfig struct {
	Name    string `json:"name"`             // the peer's name
	Silent  bool   `json:"silent,omitempty"` // it did not answer; nothing else is set
	Version int    `json:"version"`          // the version of the shared configuration in force
	// Differs lists the sections and settings in which it differs from the largest group of peers. If no
	// group is the largest, all of them differ.
	Differs     []string  `json:"differs,omitempty"`
	Problem     string    `json:"problem,omitempty"`      // why it refuses clients
	OriginError string    `json:"origin_error,omitempty"` // why its static origins are not all registered
	ReloadError string    `json:"reload_error,omitempty"` // why the last reload has failed
	Reloaded    time.Time `json:"reloaded,omitzero"`      // time of the last reload
	Restart     []string  `json:"restart,omitempty"`      // changed settings that wait for a restart
}

// Reloaded is the result of a reload that has succeeded.
type Reloaded struct {
	Closes   []string `json:"closes,omitempty"`   // what becomes closed to clients; what opens is a warning
	Restart  []string `json:"restart,omitempty"`  // changed settings that wait for a restart
	Warnings []string `json:"warnings,omitempty"` // what the operator should know about this change
}

const configPath = "/api/v1/config"

// Config returns the configuration in force at the peer.
func (c *Client) Config(ctx context.Context) (config EffectiveConfig, err error) {
	err = c.Get(ctx, configPath, &config)
	return config, err
}

// ConfigHistory returns the versions of the shared configuration that are kept, the newest first.
func (c *Client) ConfigHistory(ctx context.Context) ([]ConfigVersion, error) {
	var data struct{ Versions []ConfigVersion }
	err := c.Get(ctx, configPath+"/versions", &data)
	return data.Versions, err
}

// ConfigVersion returns one version of the shared configuration, with its text.
func (c *Client) ConfigVersion(ctx context.Context, number int) (version ConfigVersion, err error) {
	err = c.Get(ctx, configPath+"/versions/"+strconv.Itoa(number), &version)
	return version, err
}

// ConfigPeers compares the configurations of all peers.
func (c *Client) ConfigPeers(ctx context.Context) ([]PeerConfig, error) {
	var data struct{ Peers []PeerConfig }
	err := c.Get(ctx, configPath+"/peers", &data)
	return data.Peers, err
}

// DiffConfig validates a request at all peers and returns its effect. It changes nothing.
func (c *Client) DiffConfig(ctx context.Context, r ConfigRequest) (change ConfigChange, err error) {
	_, err = c.exchange(ctx, http.MethodPost, configPath+"/diff", r, &change)
	return change, err
}

// ApplyConfig commits a new version of the shared configuration, unless it equals the current one.
// It waits up to two seconds for the peers to confirm it.
func (c *Client) ApplyConfig(ctx context.Context, r ConfigRequest) (change ConfigChange, err error) {
	_, err = c.exchange(ctx, http.MethodPut, configPath, r, &change)
	return change, err
}

// Reload makes the peer read its own configuration again, as SIGHUP does.
func (c *Client) Reload(ctx context.Context) (result Reloaded, err error) {
	_, err = c.exchange(ctx, http.MethodPost, "/api/v1/reload", struct{}{}, &result)
	return result, err
}
