package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/hook"
)

// hookEntry is the section of those who are asked about clients, in SRS's words.
type hookEntry struct {
	OnPublish   []string      `yaml:"on_publish"`
	OnPlay      []string      `yaml:"on_play"`
	OnUnpublish []string      `yaml:"on_unpublish"`
	OnStop      []string      `yaml:"on_stop"`
	Timeout     time.Duration `yaml:"timeout"`
	Cache       time.Duration `yaml:"cache"`
	Fail        string        `yaml:"fail"`
}

func (h hookEntry) check() error {
	for _, text := range slices.Concat(h.OnPublish, h.OnPlay, h.OnUnpublish, h.OnStop) {
		// Its parameters may be secrets, so an error does not repeat it.
		if u, err := url.Parse(text); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return errors.New("one of the URLs is none of http:// or https://")
		}
	}
	if h.Timeout < 0 || h.Cache < 0 {
		return errors.New("timeout and cache cannot be negative")
	}
	if h.Fail != "" && h.Fail != "open" && h.Fail != "closed" {
		return fmt.Errorf("fail: %q is neither open nor closed", h.Fail)
	}
	return nil
}

func (h hookEntry) config() hook.Config {
	return hook.Config{
		OnPublish: h.OnPublish, OnPlay: h.OnPlay, OnUnpublish: h.OnUnpublish, OnStop: h.OnStop,
		Timeout: h.Timeout, Cache: h.Cache, FailOpen: h.Fail == "open",
	}
}

// authorizePlayer asks on_play, if there is such a hook, about a request within a session.
func (a *agent) authorizePlayer(ctx context.Context, r proxy.Request) error {
	if !a.hooks.AsksPlayers() {
		return nil
	}
	return a.router.Authorize(ctx, r)
}
