package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/origintest"
)

func TestRefusedRegistrationIsShownWithItsRemedy(t *testing.T) {
	const beat = `{"device_id":"origin-a\u001b","ip":%q,"server":"vid-1","service":"s","pid":"1","rtmp":["1"]}`
	for setting, flags := range map[string][]string{
		"-origin-allow":   nil,
		"-register-token": {"-register-token", "secret"},
		"-system-allow":   {"-system-allow", "10.0.0.0/8"},
	} {
		t.Run(setting, func(t *testing.T) {
			p := startPeer(t, options{flags: flags})
			body := fmt.Sprintf(beat, "203.0.113.5")
			if flags == nil {
				body = strings.Replace(body, `\u001b`, "", 1) // which would be refused first
			}
			p.from("198.51.100.7").call(t, http.MethodPost, "/api/v1/srs/register", body)
			_, doctor, _ := p.cli("doctor")
			_, _, list := p.cli("origin", "list")
			for where, text := range map[string]string{"log": fmt.Sprint(p.logged("registration refused")), "doctor": doctor, "origin list": list} {
				for _, want := range []string{"origin-a", "203.0.113.5", setting} {
					if !strings.Contains(text, want) || strings.Contains(text, "\x1b") {
						t.Errorf("%s: %q; want %q and no escape", where, text, want)
					}
				}
			}
		})
	}
}

func TestRefusalIsForgottenOnceTheOriginRegisters(t *testing.T) {
	p := startPeer(t, options{})
	origintest.Start(t, origintest.Config{DeviceID: "a", IP: "203.0.113.5", Register: "http://" + p.system + "/api/v1/srs/register", Interval: time.Hour})
	isShown := func() bool {
		_, _, list := p.cli("origin", "list")
		return strings.Contains(list, "refused")
	}
	eventually(t, "the refusal is shown", isShown)
	p.originAt(t, origintest.Config{DeviceID: "a"})
	eventually(t, "it is gone", func() bool { return !isShown() })
}
