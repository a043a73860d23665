package mediamtx

import (
	"context"
	"errors"
	"syscall"

	"srsx/proxy/origin/kind"
)

const wholeList = "?itemsPerPage=1000000" // the default is 100

type pathEntry struct {
	Name      string
	Ready     bool // deprecated for Available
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
	idle := make(map[string]bool)
	paths := kind.List[pathEntry]{Endpoint: endpoint, Path: "/v3/paths/list" + wholeList, Array: "items"}
	err := paths.Read(ctx, c, func(entry pathEntry) {
		if entry.Ready || entry.Available {
			isOffline := entry.Online != nil && !*entry.Online
			add(kind.Stream{Path: entry.Name, Publisher: string(entry.Source.ID), Idle: isOffline})
		} else {
			idle[entry.Name] = true
		}
	})
	if errors.Is(err, syscall.ECONNREFUSED) {
		return kind.Identity{}, kind.ErrUnsupported // that API is off by default
	}
	if err != nil || len(idle) == 0 {
		return kind.Identity{}, err
	}
	configured := kind.List[configEntry]{Endpoint: endpoint, Path: "/v3/config/paths/list" + wholeList, Array: "items"}
	err = configured.Read(ctx, c, func(entry configEntry) {
		startsOnDemand := entry.SourceOnDemand || entry.RunOnDemand != ""
		if idle[entry.Name] && startsOnDemand {
			add(kind.Stream{Path: entry.Name, Idle: true})
		}
	})
	return kind.Identity{}, err
}
