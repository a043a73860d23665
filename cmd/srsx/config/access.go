package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"srsx/proxy/admin"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet"
	"srsx/proxy/origin/kind"
)

const (
	defaultReconnect = 2 * time.Minute
	minSecret        = 16 // characters; one signed address is enough to search for a short secret
	// keyDelimiters end or change a parameter in the address of at least one protocol.
	keyDelimiters = `/?&#%=,;"`
)

// AccessRules is the section "access".
type AccessRules struct {
	Publish   []AccessRule   `yaml:"publish"`
	Play      []AccessRule   `yaml:"play"`
	Public    []string       `yaml:"public"`
	Reconnect *time.Duration `yaml:"reconnect"`
}

// AccessRule is an entry of its lists.
type AccessRule struct {
	Match   []string `yaml:"match"`
	From    []string `yaml:"from"`
	Keys    []string `yaml:"keys" secret:"file"`
	Secrets []string `yaml:"secrets" secret:"file"`
	Allow   string   `yaml:"allow"`
}

// resolveAccess validates the section and loads its secrets. Errors never contain a secret.
func (c *Config) resolveAccess() (err error) {
	section := c.AccessRules
	into := &c.ClientAccess
	into.Reconnect = defaultReconnect
	if section.Reconnect != nil {
		into.Reconnect = *section.Reconnect
	}
	if into.Reconnect != 0 && into.Reconnect < time.Second {
		return errors.New("access: reconnect: want 0, or at least 1s")
	}

	into.Public = section.Public
	for i, pattern := range section.Public {
		if !strings.HasPrefix(pattern, "/") {
			return fmt.Errorf("access: public[%d]: want a path that starts with a slash, such as /images/*", i)
		}
	}

	into.Publish, err = readAccessRules("publish", section.Publish)
	if err == nil {
		into.Play, err = readAccessRules("play", section.Play)
	}

	for _, text := range into.Unmatched() {
		c.warn("%s", c.Locate(errors.New(text)))
	}
	c.warnUnlistedVHosts("publish", section.Publish)
	c.warnUnlistedVHosts("play", section.Play)
	return err
}

// JudgesAddresses reports whether the operator has decided on rules for addresses: a rule has from, or the section
// is there and has no rules.
func (c *Config) JudgesAddresses() bool {
	rules := slices.Concat(c.AccessRules.Publish, c.AccessRules.Play)
	_, isWritten := c.places["access"]
	if len(rules) == 0 {
		return isWritten || c.IsShared("access")
	}

	return slices.ContainsFunc(rules, func(r AccessRule) bool { return len(r.From) > 0 })
}

// warnLostGuards warns of a list of rules or hooks that has no value, or that replaces earlier entries.
func (c *Config) warnLostGuards(n node, path, place string, earlier int) {
	if !slices.Contains([]string{"access: publish", "access: play", "hooks: on_publish", "hooks: on_play"}, path) {
		return
	}

	switch {
	case earlier > 0:
		c.warn("%s: %s: replaces the list of an earlier document, which then guards nothing; join them into one list", place, path)
	case n.kind == nullNode:
		c.warn("%s: %s: has no value, so it guards nothing; write [] if that is meant", place, path)
	}
}

// warnUnlistedVHosts warns of patterns that seem to start with a vhost that the section vhosts lacks.
// It is no error, because an app may have a dot too.
func (c *Config) warnUnlistedVHosts(direction string, entries []AccessRule) {
	for i, entry := range entries {
		for _, text := range entry.Match {
			first, rest, _ := strings.Cut(strings.TrimPrefix(text, "/"), "/")
			isHostName := strings.Contains(first, ".") || strings.EqualFold(first, "localhost")
			mayBeVHost := isHostName && strings.ContainsAny(rest, "/*")
			if !mayBeVHost || slices.ContainsFunc(c.VHosts, access.NewPattern(first).Matches) {
				continue
			}

			effect := "can never match"
			if c.appliesUnlisted(first) {
				effect = "applies only to clients that use this host name"
			}
			c.warn("access: %s[%d]: match: %s is not in the section vhosts, so the rule %s; add it there, spelt the same, if it is a vhost",
				direction, i, first, effect)
		}
	}
}

// appliesUnlisted reports whether rules see a host name that is no vhost. They see it in lower case.
func (c *Config) appliesUnlisted(host string) bool {
	vhosts, _ := identify.NewVHosts(c.VHosts...) // checkSections reports an error
	host = strings.ReplaceAll(host, "*", "x")
	return host == strings.ToLower(host) && vhosts.Unlisted(host, "") != ""
}

func readAccessRules(direction string, entries []AccessRule) (rules []access.Rule, err error) {
	for i, entry := range entries {
		rule, err := entry.read()
		if i > 0 && len(rules[i-1].Match)+len(rules[i-1].From) == 0 {
			err = errors.New("has no effect, because the rule before it has neither match nor from, and so decides for all clients")
		}
		if err != nil {
			return nil, fmt.Errorf("access: %s[%d]: %w", direction, i, err)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// check refuses an entry that would admit more clients than it seems to.
func (e AccessRule) check() error {
	for key, list := range map[string][]string{"match": e.Match, "from": e.From, "keys": e.Keys, "secrets": e.Secrets} {
		if list != nil && len(list) == 0 {
			return fmt.Errorf("%s: is empty; to refuse all clients, write allow: none", key)
		}
	}
	switch credentials := len(e.Keys) + len(e.Secrets); {
	case !slices.Contains([]string{"", "all", "none", "keys"}, e.Allow):
		return fmt.Errorf("allow: %q is neither all nor none, nor keys for clients with a stream key", e.Allow)
	case e.Allow != "" && credentials > 0:
		return errors.New("allow: cannot be used with keys or secrets")
	case e.Allow == "" && credentials+len(e.From) == 0:
		return errors.New("needs from, keys, secrets, allow: all or allow: none")
	default:
		return nil
	}
}

func (e AccessRule) read() (rule access.Rule, err error) {
	err = e.check()
	if err != nil {
		return rule, err
	}
	rule.Deny = e.Allow == "none"
	rule.NeedsKey = e.Allow == "keys"
	for _, text := range e.Match {
		text = strings.TrimPrefix(text, "/")
		lacksApp := text != "*" && !strings.Contains(text, "/")
		hasEmptyPart := strings.HasSuffix(text, "/") || strings.Contains(text, "//")
		if lacksApp || hasEmptyPart || strings.ContainsAny(text, "? ") {
			return rule, errors.New("match: want app/name or vhost/app/name, such as live/*; a path of one part is live/NAME")
		}
		rule.Match = append(rule.Match, access.NewPattern(text))
	}
	rule.From, err = inet.ParseNetworks(e.From...)
	if err != nil {
		return rule, fmt.Errorf("from: %w", err)
	}
	rule.Keys, err = readCredentials("keys", e.Keys, 1, keyDelimiters)
	if err == nil {
		rule.Secrets, err = readCredentials("secrets", e.Secrets, minSecret, "")
	}
	return rule, err
}

func readCredentials(key string, entries []string, minSize int, forbidden string) (list []string, err error) {
	const remedy = "openssl rand -hex 16 makes a good one"
	for i, entry := range entries {
		text, err := ReadSecret(entry)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s[%d]: %w", key, i, err)
		case len(text) < minSize:
			return nil, fmt.Errorf("%s[%d]: has %d characters and needs at least %d; %s", key, i, len(text), minSize, remedy)
		case strings.ContainsAny(text, forbidden):
			return nil, fmt.Errorf("%s[%d]: has one of %s which not every protocol can carry; %s", key, i, forbidden, remedy)
		}
		list = append(list, text)
	}
	return list, nil
}

// checkAPIAuth validates the credentials for the origins' APIs, and loads those that are in files.
func (c *Config) checkAPIAuth() (err error) {
	err = kind.Credentials(c.OriginAPIAuth).Check()
	if err != nil {
		return fmt.Errorf("origin-api-auth: %w", err)
	}
	for i := range c.Origins {
		auth := &c.Origins[i].APIAuth
		*auth, err = ReadSecret(*auth)
		if err != nil {
			return fmt.Errorf("origins[%d]: api_auth: %w", i, err)
		}
		err = kind.Credentials(*auth).Check()
		if err != nil {
			return fmt.Errorf("origins[%d]: api_auth: %w", i, err)
		}
	}
	return nil
}

func (c *Config) originAuth() admin.OriginAuth {
	auth := admin.OriginAuth{Default: c.OriginAPIAuth, ByID: make(map[string]string)}
	for _, o := range c.Origins {
		auth.ByID[o.ID] = o.APIAuth
	}
	return auth
}
