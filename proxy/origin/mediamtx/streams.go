package mediamtx

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"syscall"

	"srsx/proxy/origin/kind"
)

const wholeList = "?itemsPerPage=1000000" // the default is 100

type pathEntry struct {
	Name      string
	ConfName  string // the name or pattern of its configEntry
	Ready     bool   // deprecated for Available
	Available bool
	Online    *bool // false while a path with alwaysAvailable shows its placeholder; nil from an older version
	Source    struct{ ID kind.ID }
}

type configEntry struct {
	Name           string
	SourceOnDemand bool
	RunOnDemand    string
}

// Streams implements [kind.Kind]. It includes the paths that start when their first player comes.
func (Kind) Streams(ctx context.Context, c kind.Client, add func(kind.Stream)) (kind.Identity, error) {
	endpoint := controlEndpoint(c.Origin.Endpoints)
	if endpoint == "" {
		return kind.Identity{}, kind.ErrUnsupported
	}

	byConfig := make(map[string]configEntry)
	configured := kind.List[configEntry]{Endpoint: endpoint, Path: "/v3/config/paths/list" + wholeList, Array: "items"}
	err := configured.Read(ctx, c, func(entry configEntry) {
		byConfig[entry.Name] = entry
		if pattern := entry.pattern(); pattern != nil {
			add(kind.Stream{Pattern: pattern})
		}
	})
	if errors.Is(err, syscall.ECONNREFUSED) {
		return kind.Identity{}, kind.ErrUnsupported // that API is off by default
	}
	if err != nil {
		return kind.Identity{}, err
	}

	paths := kind.List[pathEntry]{Endpoint: endpoint, Path: "/v3/paths/list" + wholeList, Array: "items"}
	err = paths.Read(ctx, c, func(entry pathEntry) {
		own := byConfig[entry.Name]
		switch {
		case entry.Ready || entry.Available:
			isOffline := entry.Online != nil && !*entry.Online
			add(kind.Stream{Path: entry.Name, Publisher: string(entry.Source.ID), Idle: isOffline, OnDemand: byConfig[entry.ConfName].SourceOnDemand})
		case own.SourceOnDemand || own.RunOnDemand != "":
			add(kind.Stream{Path: entry.Name, Idle: true, OnDemand: own.SourceOnDemand})
		}
	})
	return kind.Identity{}, err
}

// pattern returns nil unless the entry pulls all paths on demand that match a regular expression.
func (e configEntry) pattern() *regexp.Regexp {
	text, isPattern := strings.CutPrefix(e.Name, "~")
	if !isPattern || !e.SourceOnDemand {
		return nil
	}

	pattern, _ := regexp.Compile(text) // MediaMTX has done the same
	return pattern
}
