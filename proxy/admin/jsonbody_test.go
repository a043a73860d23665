package admin_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"srsx/proxy/admin"
	"srsx/test/kit/proxytest"
)

func TestUnknownKeysAreNamedAndNotRefused(t *testing.T) {
	var log proxytest.Log
	a := start(t, func(c *admin.Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	beat := `{"zone":"hidden",` + heartbeat("v", "1", "10.0.0.5", "1935")[1:]
	for _, test := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"POST", "srs/register", beat, 200, `unknown key "zone"`},
		{"POST", "srs/register", beat, 200, `unknown key "zone"`},
		{"PUT", "origins/v/drain", `{"dead_line":"1m"}`, 200, `"dead_line" is ignored (did you mean "deadline"?)`},
		{"PUT", "origins/v/drain?deadline=1m", `{}`, 200, "put it in the body"},
		{"PUT", "origins/v/weight", `{"weigth":1}`, 400, `(did you mean "weight"?)`},
		{"PUT", "origins/v/ready", `{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1,"j":1}`, 200, "2 more unknown keys"},
		{"PUT", "origins/v/weight", "\ufeff{\"Weight\":1}\r\n", 200, "<nil>"},
		{"PUT", "origins/v/ready", "\xff\xfe{\x00}\x00", 200, "<nil>"},
	} {
		status, answer := a.call(test.method, "/api/v1/"+test.path, test.body, "127.0.0.1")
		if status != test.status || !strings.Contains(fmt.Sprint(answer["warnings"]), test.want) {
			t.Errorf("%+v = %d %v", test, status, answer)
		}
	}
	for text, want := range map[string]int{"zone": 1, "dead_line": 1, "hidden": 0, `WARN msg="changed by API"`: 4} {
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("%s is logged %d times; want %d:\n%s", text, got, want, &log)
		}
	}
}

func TestMalformedBodiesAreExplained(t *testing.T) {
	a := start(t, nil)
	for body, want := range map[string]string{"[]": "want a JSON object", "{\n'ip':1}": "line 2", `{"pid":true}`: "field pid"} {
		if status, text := a.register(body, "127.0.0.1"); status != 400 || !strings.Contains(text, want) {
			t.Errorf("%s = %d %s; want %q", body, status, text, want)
		}
	}
}
