package identify_test

import (
	"errors"
	"strings"
	"testing"

	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

func TestClientCannotNameTheHostForTS(t *testing.T) {
	byRTMP := func(app, name string) identify.Address {
		return identify.RTMP{TcURL: "rtmp://h/" + app, App: app, Name: name}
	}

	for _, address := range []identify.Address{
		get("ts.srsx", "/live/cam.ts"),
		get("ts.srsx:8080", "/live/cam.ts"),
		get("h", "/live/cam.ts?domain=ts.srsx"),
		get("h", "/live/cam.ts?vhost=ts%2Esrsx&a=b"),
		get("h", "/live/cam.ts?vhost=a&vhost=b&vhost=c&vhost=d&vhost=e&vhost=ts.srsx"),
		byRTMP("live", "cam?vhost=/ts. sr/sx"),
		byRTMP("live?vhost=ts.srsx/more", "cam"),
		byRTMP("live...vhost...ts.srsx", "cam"),
		byRTMP("live", "cam...vhost...ts.srsx"),
		identify.RTMP{TcURL: "rtmp://ts.srsx/live", App: "live", Name: "cam"},
		identify.WHIP{Host: "h", Query: "app=live&stream=cam&vhost=ts.srsx"},
		identify.SRT{Host: "ts.srsx", Path: "live/cam"},
	} {
		_, err := vhosts(t).Identify(address)
		if !errors.Is(err, proxy.ErrStreamName) || !strings.Contains(err.Error(), "ts.srsx") {
			t.Errorf("%+v: %v; want a refusal that names the vhost", address, err)
		}
	}

	for _, address := range []identify.Address{
		get("events.srsx", "/live/cam.ts"),
		get("ts.srsx.example.com", "/live/cam.ts?vhost=ts.srsx.example.com"),
		get("h", "/live/ts.srsx.ts?format=ts&srsx=hint"),
	} {
		_, err := vhosts(t).Identify(address)
		if err != nil {
			t.Errorf("%+v: %v", address, err)
		}
	}
}
