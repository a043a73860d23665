package admin

import (
	"cmp"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/lru"
	"srsx/proxy/origin/registration"
	"srsx/proxy/ratelimit"
)

// registerPath may be followed by a token.
const registerPath = "/api/v1/srs/register"

const (
	registerRate  = 100              // a second from one address
	registerBurst = 10 * time.Second // a host may run many origins
	maxTracked    = 4096             // entries of each table of addresses or origins
	maxWarnings   = 100
)

func newRates() *ratelimit.Buckets {
	return ratelimit.NewBuckets(registerRate, registerBurst, maxTracked)
}

// registerAPI takes heartbeats over HTTP.
type registerAPI struct {
	registrar *registration.Registrar
	refusals  *registration.Refusals
	guard     *guard
	peers     *peers.Group
	log       *slog.Logger
	node      string
	url       string                       // at which origins reach this API
	rates     *ratelimit.Buckets           // each registration may cost a probe
	warned    lru.Cache[string, time.Time] // when a warning about heartbeats was last logged
}

func newRegisterAPI(config Config, guard *guard, group *peers.Group) *registerAPI {
	registrar := registration.NewRegistrar(config.Balancer, config.Origins, config.OriginTTL)
	registrar.Identify = config.Identify
	return &registerAPI{
		registrar: registrar,
		refusals:  registration.NewRefusals(config.Node),
		node:      config.Node,
		guard:     guard, peers: group, log: config.Log, url: config.URL, rates: newRates(), warned: lru.New[string, time.Time](maxWarnings),
	}
}

func (a *registerAPI) operations() []operation {
	return []operation{
		{route: "POST /api/v1/srs/register", do: a.serve, public: true, id: "registerOrigin", body: registration.Heartbeat{}, top: process{}},
		{
			route: "POST /api/v1/srs/register/{token}", do: a.serve, public: true,
			id: "registerOriginWithToken", body: registration.Heartbeat{}, top: process{},
		},
		{route: "GET /api/v1/registrations/refused", do: a.listRefused, id: "listRefusedRegistrations", data: refusedList{}},
	}
}

// serve registers an origin, or reports why not: SRS ignores the answer.
func (a *registerAPI) serve(r *http.Request) (object, error) {
	var beat registration.Heartbeat
	err := a.register(r, &beat)
	a.logWarnings(r, beat)
	if err != nil {
		a.reportRefusal(r, beat, err)
		return nil, err
	}
	a.refusals.Remove(beat, a.guard.callerOf(r).Addr())
	return object{"pid": strconv.Itoa(os.Getpid())}, nil
}

// register reads the heartbeat into beat first, so that each refusal can name the origin.
func (a *registerAPI) register(r *http.Request, beat *registration.Heartbeat) error {
	if !a.rates.Of(a.guard.callerOf(r).Addr()).Allow() {
		err := jsonapi.Refuse(http.StatusTooManyRequests, "too many registrations from this address")
		return registration.WithRemedy(err, "raise heartbeat.interval in srs.conf")
	}
	malformed := jsonapi.Decode(r, beat)
	by, hasToken, err := a.guard.mayRegister(r)
	err = cmp.Or(err, malformed)
	if err != nil {
		return err
	}
	origin, changed, err := a.registrar.Register(r.Context(), *beat, a.guard.registrantOf(r, hasToken))
	if changed {
		a.guard.auditLog.InfoContext(r.Context(), "origin registered", "origin", origin.ID, "ip", origin.IP, "client", r.RemoteAddr, "by", by)
	}
	return err
}

func (g *guard) registrantOf(r *http.Request, hasToken bool) registration.Caller {
	return registration.Caller{Addr: g.rules.Load().Trusted.CallerOf(r).Addr(), Local: comesFrom(r, hostnet.Has), HasToken: hasToken}
}

// logWarnings logs each warning once an hour, because heartbeats repeat.
func (a *registerAPI) logWarnings(r *http.Request, beat registration.Heartbeat) {
	for _, warning := range jsonapi.Warnings(r) {
		last, _ := a.warned.Get(warning)
		if time.Since(last) > time.Hour && a.guard.logLimit.Allow() {
			a.warned.Add(warning, time.Now())
			a.log.WarnContext(r.Context(), "heartbeat has an unknown key", "origin", beat.Name(), "warning", warning,
				"next", "correct heartbeat.device_id in that origin's srs.conf")
		}
	}
}

// reportRefusal logs a refused registration and keeps it for the API.
func (a *registerAPI) reportRefusal(r *http.Request, beat registration.Heartbeat, err error) {
	refusal := a.refusals.Add(beat, a.guard.callerOf(r).Addr(), err)
	if a.guard.logLimit.Allow() {
		a.log.WarnContext(r.Context(), "registration refused", "client", r.RemoteAddr, "err", refusal.Reason,
			"device_id", refusal.DeviceID, "server", refusal.Server, "ip", refusal.IP, "remedy", refusal.Remedy)
	}
}

// reportBlocked reports a request from outside Access.From, if it is a registration.
func (a *registerAPI) reportBlocked(r *http.Request, err error) {
	isRegistration := r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, registerPath)
	if !isRegistration || !a.rates.Of(a.guard.callerOf(r).Addr()).Allow() {
		return
	}
	var beat registration.Heartbeat
	_ = jsonapi.Decode(r, &beat) // only to name the origin
	a.reportRefusal(r, beat, registration.WithRemedy(err, "add "+a.guard.callerOf(r).Addr().String()+" to -system-allow"))
}

// unnamedFindings warns before an origin is locked out: the state forgets one that is down for some minutes.
func (a *registerAPI) unnamedFindings() []doctor.Finding {
	hosts, remedy := a.registrar.Unnamed()
	if len(hosts) == 0 {
		return nil
	}

	what := "at " + a.node + ", no setting names " + hosts[0].String() + ", so its origin is refused once it has been down for some minutes"

	return []doctor.Finding{doctor.Warning("registration", what, remedy).WithCode(doctor.Setup)}
}

func (a *registerAPI) listRefused(r *http.Request) (object, error) {
	return jsonapi.WithData(object{"refused": a.peers.Problems(r.Context()).Refused, "heartbeat": a.heartbeatBlock()}), nil
}

// heartbeatBlock returns the section of srs.conf that registers an origin at this peer. It never
// contains a token. Its comments come last, because doctor shows it in one line.
func (a *registerAPI) heartbeatBlock() string {
	url := a.url + registerPath
	note := ""
	if !a.guard.rules.Load().RegistrationIsOpen() {
		url += "/TOKEN"
		note = "# Replace TOKEN with the register token.\n"
	}
	return `heartbeat {
    enabled   on;
    interval  9;
    url       ` + url + `;
    device_id origin-1;
    ports     on;
    summaries on;
}
# Leave out "ports" before SRS 5.0.215 and 6.0.156.
` + note
}
