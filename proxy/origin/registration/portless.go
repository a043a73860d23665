package registration

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
)

// SRS before 5.0.215 and 6.0.156 sends only device_id and ip, and a later one sends no ports unless
// "ports" is on. This file completes such a heartbeat, from the configuration and the origin's API.

// Ports are those of an origin whose heartbeat has none. nil is SRS's standard port, and 0 is none.
type Ports struct {
	RTMP *uint16 `yaml:"rtmp"`
	HTTP *uint16 `yaml:"http"`
	API  *uint16 `yaml:"api"`
	SRT  *uint16 `yaml:"srt"`
	RTC  *uint16 `yaml:"rtc"`
}

// apply returns the heartbeat with these ports.
func (p Ports) apply(b Heartbeat) Heartbeat {
	endpoint := func(configured *uint16, standard uint16) []string {
		port := *cmp.Or(configured, &standard)
		if port == 0 {
			return nil
		}
		return []string{strconv.Itoa(int(port))}
	}
	b.RTMP = endpoint(p.RTMP, srs.RTMPPort)
	b.HTTP = endpoint(p.HTTP, srs.HTTPPort)
	b.API = endpoint(p.API, srs.APIPort)
	b.SRT = endpoint(p.SRT, srs.SRTPort)
	b.RTC = endpoint(p.RTC, srs.RTCPort)
	return b
}

func (b Heartbeat) lacksPorts() bool {
	return b.IP != "" && b.RTMP == nil && b.endpoints().Protocols() == 0
}

const setPorts = "enable its http_api and set heartbeat { ports on; }; before SRS 5.0.215 and 6.0.156, " +
	"set its ports under origins in the configuration file, with its device_id as id"

// withPorts adds the ports and the identity to a heartbeat that lacks ports. It asks only an address
// that the caller may register.
func (r *Registrar) withPorts(ctx context.Context, rules *Rules, beat Heartbeat, from Caller) (Heartbeat, error) {
	over := rules.overrideOf(beat)
	beat = over.Ports.apply(beat)
	guess, err := rules.complete(beat, cmp.Or(over.Address, beat.IP))
	if err != nil {
		return beat, err
	}
	err = rules.admit(guess.Origin, from, over.Address)
	if err != nil {
		return beat, err
	}

	// The HTTP port tells the identity too, and needs no credentials. Another program may have a
	// standard port, and must not get the viewers' requests.
	api, hasAPI := r.identifySRS(ctx, guess.Origin, lb.Endpoints{API: guess.Origin.Endpoints.API})
	web, hasWeb := r.identifySRS(ctx, guess.Origin, lb.Endpoints{HTTP: guess.Origin.Endpoints.HTTP})
	id := api
	if id.Server == "" {
		id = web
	}
	if id.Server == "" || ctx.Err() != nil {
		return beat, WithRemedy(refuse(http.StatusBadRequest, "it sends no ports, and no SRS answers at the standard or configured ones"), setPorts)
	}
	known, ok := r.balancer.Origin(lb.OriginID(id.Server))
	isSameRun := ok && (id.Service == "" || id.Service == known.Incarnation.Service)
	if isAnother(beat, id, known.Origin) {
		return beat, WithRemedy(refuse(http.StatusConflict, "it sends no ports, and another SRS has the standard or configured ones"), setPorts)
	}

	// One failed question changes nothing about a run that is registered.
	var before lb.Origin
	if isSameRun {
		before = known.Origin
	}
	if !hasAPI && len(before.Endpoints.API) == 0 {
		beat.API = nil
		beat.RTC = nil
	}
	isOwnWeb := hasWeb && web.Server == id.Server
	if !isOwnWeb && len(before.Endpoints.HTTP) == 0 {
		beat.HTTP = nil
	}
	beat.Server = id.Server
	beat.Service = cmp.Or(id.Service, before.Incarnation.Service, "unknown")
	beat.PID = stringOrNumber(cmp.Or(id.PID, before.Incarnation.PID, "0"))
	return beat, nil
}

// identifySRS asks one endpoint of an origin. It returns false unless an SRS answers there.
func (r *Registrar) identifySRS(ctx context.Context, origin lb.Origin, at lb.Endpoints) (kind.Identity, bool) {
	origin.Endpoints = at
	profile, err := r.Identify(ctx, origin)
	return profile.Identity, err == nil && profile.Kind == srs.Kind{} && profile.Version.IsKnown()
}

// isAnother reports whether an identity belongs to another SRS than the heartbeat's sender, as when
// two share a host. known is the origin that is registered with that identity, if any.
func isAnother(beat Heartbeat, id kind.Identity, known lb.Origin) bool {
	if beat.Server != "" {
		return beat.Server != id.Server
	}
	isRegistered := id.Service != "" && id.Service == known.Incarnation.Service
	return isRegistered && known.DeviceID != beat.DeviceID
}
