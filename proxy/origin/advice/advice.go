// Package advice names the setting that an origin lacks. Origins do not show their configuration, so
// an [Adviser] learns from players: an origin that has a stream, but refuses one of its formats.
package advice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/origin/kind"
)

// memory is how long a refusal counts, unless the origin serves that stream in that format earlier.
const memory = time.Hour

// firstSegmentTime is how long a stream may be at an origin without a playlist. SRS's segments have 10 s by default.
const firstSegmentTime = 25 * time.Second

// Lack is a format that an origin has refused for a stream that it has.
type Lack struct {
	Origin  lb.OriginID
	Format  kind.Format
	Setting string

	stream      lb.Stream
	incarnation lb.Incarnation
	at          time.Time
}

// Placements finds the origin of a stream.
type Placements interface {
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
	Origin(id lb.OriginID) (lb.OriginStatus, bool)
	History(s lb.Stream) []lb.Event
}

type key struct {
	origin lb.OriginID
	format kind.Format
}

// Adviser is safe for concurrent use. A nil Adviser knows nothing.
type Adviser struct {
	profiles   kind.Profiles
	placements Placements
	histories  *rate.Limiter // each reads the whole journal

	mu    sync.Mutex
	lacks map[key]Lack // guarded by mu
}

// New returns an adviser.
func New(profiles kind.Profiles, placements Placements) *Adviser {
	return &Adviser{profiles: profiles, placements: placements, histories: rate.NewLimiter(5, 5), lacks: make(map[key]Lack)}
}

// dialectFor returns the dialect of an origin if it has a stream, and else the zero value.
func (a *Adviser) dialectFor(ctx context.Context, o lb.Origin, stream lb.Stream) kind.Dialect {
	if a == nil {
		return kind.Dialect{}
	}
	placement, _, _ := a.placements.Lookup(stream)
	if !placement.Publishing || placement.StateOn(o.ID) != lb.Live {
		return kind.Dialect{}
	}
	return a.profiles.Await(ctx, o).Dialect
}

// HasFLVForTS reports whether a stream of the default vhost is live at an origin with [kind.Dialect.FLVOrTS].
// Such an origin waits for any name by FLV, also for that of a missing segment.
func (a *Adviser) HasFLVForTS(ctx context.Context, o lb.Origin, stream lb.Stream) bool {
	return stream.VHost == lb.DefaultVHost && a.dialectFor(ctx, o, stream).FLVOrTS
}

// LacksFLV reports whether an origin's product has no HTTP-FLV, whatever its settings.
func (a *Adviser) LacksFLV(ctx context.Context, o lb.Origin) bool {
	return a != nil && a.profiles.Await(ctx, o).NoFLV
}

// Refused notes that an origin has refused a player. It returns a sentence for the player if a setting
// is the likely cause, else "".
func (a *Adviser) Refused(ctx context.Context, o lb.Origin, stream lb.Stream, format kind.Format) string {
	settingFor := a.dialectFor(ctx, o, stream).SettingFor
	if settingFor == nil || settingFor(format) == "" {
		return ""
	}
	lack := Lack{Origin: o.ID, Format: format, Setting: settingFor(format), stream: stream, incarnation: o.Incarnation, at: time.Now()}
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.lacks[key{o.ID, format}]; !known {
		a.forgetOldLocked()
	}
	a.lacks[key{o.ID, format}] = lack
	return fmt.Sprintf("the origin has the stream, but does not serve it as %s: %s", format, lack.Setting)
}

// LacksPlaylist is Refused for HLS. It allows for the time that the first segment takes.
func (a *Adviser) LacksPlaylist(ctx context.Context, o lb.Origin, stream lb.Stream) {
	if a.dialectFor(ctx, o, stream).SettingFor == nil || !a.histories.Allow() {
		return
	}

	isNew := slices.ContainsFunc(a.placements.History(stream), func(e lb.Event) bool {
		return e.Origin == o.ID && time.Since(e.At) < firstSegmentTime
	})
	if !isNew {
		a.Refused(ctx, o, stream, kind.HLS)
	}
}

// Served notes that an origin has served a stream in a format. Another stream proves nothing: SRS plays
// a WebRTC encoder's stream, and waits for an absent one, whatever its settings.
func (a *Adviser) Served(o lb.Origin, stream lb.Stream, format kind.Format) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.lacks[key{o.ID, format}].stream == stream {
		delete(a.lacks, key{o.ID, format})
	}
}

// Lacks returns what the running origins have refused in the last hour, ordered by origin.
func (a *Adviser) Lacks() (lacks []Lack) {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.forgetOldLocked()
	for _, lack := range a.lacks {
		lacks = append(lacks, lack)
	}
	slices.SortFunc(lacks, func(a, b Lack) int { return cmp.Or(cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Format, b.Format)) })
	return lacks
}

func (a *Adviser) forgetOldLocked() {
	for k, lack := range a.lacks {
		o, known := a.placements.Origin(lack.Origin)
		if !known || o.Incarnation != lack.incarnation || time.Since(lack.at) > memory {
			delete(a.lacks, k)
		}
	}
}
