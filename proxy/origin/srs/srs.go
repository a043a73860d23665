// Package srs is the kind of SRS, from 4.0 on. It also works around faults of SRS that would let one
// client change what another gets.
package srs

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"

	"srsx/proxy/origin/kind"
)

// The standard ports, as in the srs.conf and srt.conf that SRS ships.
const (
	RTMPPort = 1935
	HTTPPort = 8080
	APIPort  = 1985
	SRTPort  = 10080
	RTCPort  = 8000
)

// Kind implements [kind.Kind].
type Kind struct{}

// Name implements [kind.Kind].
func (Kind) Name() string { return "srs" }

// envelope has the fields of every answer of the API. 4.0 has neither service nor pid.
type envelope struct {
	Code                 int
	Server, Service, PID kind.ID
}

func (e envelope) identity() kind.Identity {
	return kind.Identity{Server: string(e.Server), Service: string(e.Service), PID: string(e.PID)}
}

// Identify implements [kind.Kind]. An API that refuses the credentials still tells its version.
func (Kind) Identify(ctx context.Context, c kind.Client, g kind.Greeting) (kind.Identity, bool) {
	var answer struct {
		envelope

		Data struct{ Major, Minor, Revision int }
	}
	_ = json.Unmarshal(g.Body, &answer) // other servers send no JSON
	id := answer.identity()
	id.Version = kind.Version{answer.Data.Major, answer.Data.Minor, answer.Data.Revision}
	if !id.Version.IsKnown() {
		version, isSRS := strings.CutPrefix(g.Header.Get("Server"), "SRS/")
		if byRTMP := g.Connect["srs_version"]; byRTMP != "" {
			return kind.Identity{Version: kind.ParseVersion(byRTMP)}, true
		}
		return kind.Identity{Version: kind.ParseVersion(version)}, isSRS
	}
	if id.Server != "" && id.Service == "" && len(c.Origin.Endpoints.API) > 0 {
		id.Service, id.PID = runOf(ctx, c)
	}
	return id, true
}

// runOf tells the runs of an SRS without a service id apart. In a container the pid is always the
// same, so the start time of the process stands for the service id. SRS knows both only on Linux.
func runOf(ctx context.Context, c kind.Client) (service, pid string) {
	var answer struct {
		Data struct{ PID, StartTime int64 }
	}
	err := c.JSON(ctx, c.Origin.Endpoints.API[0], "/api/v1/self_proc_stats", &answer)
	if err != nil || answer.Data.PID == 0 {
		return "", ""
	}
	return "t" + strconv.FormatInt(answer.Data.StartTime, 10), strconv.FormatInt(answer.Data.PID, 10)
}

// Dialect implements [kind.Kind].
func (Kind) Dialect(id kind.Identity) kind.Dialect {
	d := kind.Dialect{
		FLVOrTS: true, SettingFor: settingFor, NoG711: true, NeedsCleanStart: true,
		NoLogins: true, ReportsPublishers: true, HTTPPages: true, KeepsOrphans: true,
		RTMP: kind.RTMPHabits{StartsAtOnce: true, HoldsPlayers: true, Redirects: true, GuessesH264: true},
	}

	v := id.Version
	d.LocksStreams = !v.IsKnown() || v.Has(kind.Version{6, 0, 0})
	if !v.IsKnown() {
		return d
	}
	d.DottedNames = !v.Has(kind.Version{5, 0, 0}) || v.Has(kind.Version{7, 0, 109})
	d.LooseQueries = !v.Has(kind.Version{5, 0, 0})
	d.PlaysEmptyID = v.Has(kind.Version{7, 0, 95})
	d.NoH265 = !v.Has(kind.Version{6, 0, 0})
	d.JSONOnly = !v.Has(kind.Version{5, 0, 182}, kind.Version{6, 0, 80})
	d.MisnamesFiles = v.Has(kind.Version{6, 0, 155}, kind.Version{7, 0, 14}) && !v.Has(kind.Version{6, 0, 158}, kind.Version{7, 0, 19})
	return d
}
