package routing_test

import (
	"context"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/panics"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/routing"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
)

type panickingHooks struct{}

func (panickingHooks) Admit(context.Context, uint64, proxy.Request) (bool, error) { panic("test") }

func (panickingHooks) Decides(bool) bool { return true }

func (panickingHooks) Left(uint64, proxy.Request, proxy.Usage) {}

func TestPanicInAdmissionFreesTheClientsPlace(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	f := routertest.New(t, routing.Config{Admission: panickingHooks{}, Limits: ratelimit.Limits{Sessions: 1}})
	request := proxy.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}}
	_ = panics.Call(func() error {
		_, err := f.Router.Gate.Authorize(t.Context(), request)
		return err
	})
	request.Permit = permits.Resumed(proxy.Grant{Stream: request.Stream}, request.Publish)
	if _, err := f.Router.Gate.Authorize(t.Context(), request); err != nil {
		t.Errorf("the next client: %v", err)
	}
	recorded.RequireOne(t, "panickingHooks")
}
