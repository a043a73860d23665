package admin

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/registration"
	"srsx/proxy/ratelimit"
)

// hooksPath may be followed by the register token.
const hooksPath = "/api/v1/srs/hooks"

// hooksAPI takes SRS's on_publish and on_unpublish.
type hooksAPI struct {
	senders *registration.Senders
	finder  *discovery.Finder
	names   *originNames
	guard   *guard
	log     *slog.Logger
	rates   *ratelimit.Buckets // apart from those of heartbeats, so that hooks cannot crowd them out
}

func (a *hooksAPI) operations() []operation {
	return []operation{
		{route: "POST /api/v1/srs/hooks", do: a.serve, public: true, id: "reportHook", query: "origin", body: discovery.Callback{}},
		{
			route: "POST /api/v1/srs/hooks/{token}", do: a.serve, public: true,
			id: "reportHookWithToken", query: "origin", body: discovery.Callback{},
		},
	}
}

// serve returns an error only for a wrong token or a malformed request, because SRS refuses its
// publisher after any error.
func (a *hooksAPI) serve(r *http.Request) (object, error) {
	var callback discovery.Callback
	_, hasToken, err := a.guard.mayRegister(r)
	if err == nil {
		err = jsonapi.Decode(r, &callback)
		jsonapi.ClearWarnings(r) // SRS sends many more keys
	}
	if err != nil {
		a.hookLog(r, err).WarnContext(r.Context(), "origin's hook refused",
			"next", "check http_hooks in that origin's srs.conf, and its token; srsx origin list must show the origin")
		return nil, err
	}
	if !callback.IsOfPublisher() {
		return object{}, nil
	}
	id, err := a.senderOf(r, a.guard.registrantOf(r, hasToken), callback.Server)
	if err == nil {
		err = a.finder.Notify(id, callback)
	}
	if err != nil {
		a.hookLog(r, err).WarnContext(r.Context(), "origin's hook ignored",
			"next", "check http_hooks in that origin's srs.conf, and its token; srsx origin list must show the origin")
		jsonapi.Warn(r, "ignored: "+err.Error())
	}
	return object{}, nil
}

// hookLog returns the logger for a failed hook, which discards lines beyond the rate limit.
func (a *hooksAPI) hookLog(r *http.Request, err error) *slog.Logger {
	if !a.guard.logLimit.Allow() {
		return slog.New(slog.DiscardHandler)
	}
	return a.log.With("client", r.RemoteAddr, "err", registration.Printable(err.Error()))
}

var errUnknownSender = errors.New("no such origin is known at this address; register it, or add the register token and ?origin=ID to the URL")

// senderOf returns the origin that a hook comes from.
func (a *hooksAPI) senderOf(r *http.Request, from registration.Caller, server string) (lb.OriginID, error) {
	if !from.HasToken && !a.rates.Of(from.Addr).Allow() {
		return "", errors.New("too many hooks from this address")
	}
	ctx, cancel := context.WithTimeout(r.Context(), identifyTimeout)
	defer cancel()
	id, _ := a.names.resolve(r.URL.Query().Get("origin"))
	if !r.URL.Query().Has("origin") {
		id = a.senders.WithServerID(ctx, from, server)
	}
	if !a.senders.SpeaksFor(ctx, from, id) {
		return "", errUnknownSender
	}
	return id, nil
}
