package mediamtx_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
)

// settingsAPI answers every request with its text.
type settingsAPI string

func (s settingsAPI) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(s)))}, nil
}

func TestStrangersAreRefusedOnlyIfNoUserFitsThem(t *testing.T) {
	withUser := func(fields string) string {
		return `{"authMethod":"internal","authInternalUsers":[{` + fields + `,"permissions":[{"action":"read"}]}]}`
	}

	for settings, want := range map[string]bool{
		withUser(`"user":"any","ips":["127.0.0.1/32","::1/128","10.0.0.0/8"]`): true,
		withUser(`"user":"anna","pass":"<redacted>"`):                          true,
		withUser(`"user":"any","ips":[]`):                                      false,
		withUser(`"user":"any","pass":"<redacted>"`):                           false,
		withUser(`"user":"anna","pass":""`):                                    false,
		withUser(`"user":"any","ips":["10.0.0.1/32","0.0.0.0/0"]`):             false,
		withUser(`"user":"any","ips":["10.0.0.1/32","2000::/3"]`):              false,
		`{"authMethod":"http"}`:                                                false,
		`<html>`:                                                               false,
	} {
		client := kind.Client{Origin: lb.Origin{Endpoints: lb.Endpoints{API: []string{"m:2", "m:3"}}}, Transport: settingsAPI(settings)}
		if got := (mediamtx.Kind{}).RefusesStrangers(t.Context(), client); got != want {
			t.Errorf("%s: refuses strangers = %t; want %t", settings, got, want)
		}
	}
}
