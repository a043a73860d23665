package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/gate/hook"
	"srsx/proxy/inet"
	"srsx/proxy/ratelimit"
)

// Defaults of the limits. They keep a scanner from filling the memory.
const (
	defaultMaxOrigins     = 1000
	defaultMaxPlacements  = 2_000_000
	defaultMaxConnections = 50000 // applied by package listen
)

// Sections are the parts of the configuration file that have no flag.
type Sections struct {
	VHosts  []string
	Rules   []Rule
	Origins []Origin
	Limits  Limits
	Hooks   Hooks
	Tokens  []Token
	Regions []Region

	Channels    []Channel
	AccessRules AccessRules
}

func (s *Sections) byKey() map[string]any {
	return map[string]any{
		"vhosts":   &s.VHosts,
		"rules":    &s.Rules,
		"origins":  &s.Origins,
		"limits":   &s.Limits,
		"hooks":    &s.Hooks,
		"tokens":   &s.Tokens,
		"access":   &s.AccessRules,
		"channels": &s.Channels,
		"regions":  &s.Regions,
	}
}

// Rule is an entry of the section "rules".
type Rule struct {
	Match  string `yaml:"match"`
	Pool   string `yaml:"pool"`
	Backup string `yaml:"backup"`
	Copies int    `yaml:"copies"`
}

// Limits is the section "limits". Zero selects the default, and a negative value means no limit.
type Limits struct {
	Origins                  int     `yaml:"origins"`
	Placements               int     `yaml:"placements"`
	PlacementsPerVHost       int     `yaml:"placements_per_vhost"`
	Connections              int     `yaml:"connections"`
	ConnectionsPerAddress    int     `yaml:"connections_per_address"`
	ConnectionRate           float64 `yaml:"connection_rate"`
	ConnectionRatePerAddress float64 `yaml:"connection_rate_per_address"`
	Sessions                 int     `yaml:"sessions"`
	SessionsPerClient        int     `yaml:"sessions_per_client"`
	SessionRate              float64 `yaml:"session_rate"`
	SessionRatePerClient     float64 `yaml:"session_rate_per_client"`
	PlacementRate            float64 `yaml:"placement_rate"`
	PlacementRatePerClient   float64 `yaml:"placement_rate_per_client"`
}

// State returns the limits on the shared state. In the result, zero means no limit.
func (l Limits) State() lb.Limits {
	limit := func(n, fallback int) int { return max(cmp.Or(n, fallback), 0) }
	return lb.Limits{
		Origins:            limit(l.Origins, defaultMaxOrigins),
		Placements:         limit(l.Placements, defaultMaxPlacements),
		PlacementsPerVHost: limit(l.PlacementsPerVHost, 0),
	}
}

// Clients returns the limits that the router enforces.
func (l Limits) Clients() ratelimit.Limits {
	return ratelimit.Limits{
		Sessions: l.Sessions, SessionsPerClient: l.SessionsPerClient,
		SessionRate: l.SessionRate, SessionRatePerClient: l.SessionRatePerClient,
		PlacementRate: l.PlacementRate, PlacementRatePerClient: l.PlacementRatePerClient,
	}
}

// Hooks is the section "hooks", with the names of SRS's HTTP callbacks.
type Hooks struct {
	OnPublish   []string      `yaml:"on_publish" secret:"url"`
	OnPlay      []string      `yaml:"on_play" secret:"url"`
	OnUnpublish []string      `yaml:"on_unpublish" secret:"url"`
	OnStop      []string      `yaml:"on_stop" secret:"url"`
	Timeout     time.Duration `yaml:"timeout"`
	Cache       time.Duration `yaml:"cache"`
	Fail        string        `yaml:"fail"`
	Format      string        `yaml:"format"`
	Certificate string        `yaml:"certificate"`
}

func (h Hooks) urls() map[string][]string {
	return map[string][]string{"on_publish": h.OnPublish, "on_play": h.OnPlay, "on_unpublish": h.OnUnpublish, "on_stop": h.OnStop}
}

func (h Hooks) format() hook.Format { return cmp.Or(hook.Format(strings.ToLower(h.Format)), hook.Own) }

func (h Hooks) check() error {
	urls := h.urls()
	for _, key := range slices.Sorted(maps.Keys(urls)) {
		for i, text := range urls[key] {
			// The error omits the URL, because its query may contain secrets.
			if !isHTTPURL(text) {
				return fmt.Errorf("%s[%d]: every URL must start with http:// or https://", key, i)
			}
		}
	}
	if fail := strings.ToLower(h.Fail); fail != "" && fail != "open" && fail != "closed" {
		return fmt.Errorf("fail: %q is neither open nor closed", h.Fail)
	}
	if !slices.Contains(hook.Formats(), h.format()) {
		return fmt.Errorf("format: %q is none of %v", h.Format, hook.Formats())
	}
	if h.format() == hook.MediaMTX && len(h.OnUnpublish)+len(h.OnStop) > 0 {
		return fmt.Errorf("format: %s has no on_unpublish and no on_stop", hook.MediaMTX)
	}
	if !slices.Contains([]string{"", "valid", "any"}, strings.ToLower(h.Certificate)) {
		return fmt.Errorf("certificate: %q is neither valid nor any", h.Certificate)
	}
	return nil
}

// Config returns the configuration of the hook client.
func (h Hooks) Config() hook.Config {
	return hook.Config{
		OnPublish: h.OnPublish, OnPlay: h.OnPlay, OnUnpublish: h.OnUnpublish, OnStop: h.OnStop,
		Timeout: h.Timeout, Cache: h.Cache, FailOpen: strings.EqualFold(h.Fail, "open"),
		Format: h.format(), AnyCertificate: strings.EqualFold(h.Certificate, "any"),
	}
}

// Token is an entry of the section "tokens": a token of the system API with a name and a role.
type Token struct {
	Name   string   `yaml:"name"`
	Role   string   `yaml:"role"`
	Token  string   `yaml:"token" secret:"file"`
	From   []string `yaml:"from"`
	Prefix *string  `yaml:"prefix"` // nil: all streams
}

// read validates the entry and loads its secret. Errors never contain the secret.
func (e Token) read() (token admin.Token, err error) {
	token = admin.Token{Name: e.Name, Role: admin.Role(strings.ToLower(e.Role))}
	switch {
	case e.Name == "":
		return token, errors.New("name is missing")
	case !slices.Contains([]admin.Role{admin.Read, admin.Write, admin.Register, admin.Keys, admin.Edge}, token.Role):
		return token, fmt.Errorf("role %q is none of read, write, register, keys, edge", e.Role)
	case e.Token == "":
		return token, errors.New("token is missing")
	}

	if e.Prefix != nil {
		token.Prefix = strings.TrimPrefix(*e.Prefix, lb.DefaultVHost+"/")
		err = checkPrefix(token)
		if err != nil {
			return token, fmt.Errorf("prefix %q %w", *e.Prefix, err)
		}
	}

	token.From, err = inet.ParseNetworks(e.From...)
	if err != nil {
		return token, fmt.Errorf("from: %w", err)
	}
	token.Secret, err = ReadSecret(e.Token)
	if err != nil {
		return token, fmt.Errorf("token: %w", err)
	}
	err = checkPathSegment(token.Secret)
	if err != nil && token.Role == admin.Register {
		return token, fmt.Errorf("token %w", err)
	}
	return token, nil
}

// checkPrefix refuses a prefix that would give a token more streams than it seems to, or none.
func checkPrefix(token admin.Token) error {
	lastPart := token.Prefix[strings.LastIndexByte(token.Prefix, '/')+1:]

	switch {
	case token.Role != admin.Keys:
		return errors.New("is only for the role keys")
	case token.Prefix == "":
		return errors.New("is empty; omit it to allow all streams")
	case strings.HasPrefix(token.Prefix, "/") || strings.ContainsAny(token.Prefix, "*? "):
		return errors.New("is not the start of a stream's name, such as live/ or live/shop-")
	case strings.Contains(lastPart, "."):
		return errors.New("has a dot in its last part, but cam and cam.x share a lock; end a vhost with a slash")
	default:
		return nil
	}
}

func isHTTPURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "http" || u.Scheme == "https"
}
