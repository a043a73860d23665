package operator_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// twoOrigins starts a peer with origins o1 and o2. They send one heartbeat, so the output is
// stable.
func twoOrigins(t *testing.T) *agenttest.Peer {
	t.Helper()
	p := agenttest.Start(t, agenttest.Options{})
	for _, id := range []string{"o1", "o2"} {
		p.StartOrigin(t, origintest.Config{Server: id, DeviceID: "dev-" + id, Interval: time.Minute})
	}
	waittest.Eventually(t, "the peer has detected both versions", func() bool {
		_, body := p.Local().Call(t, "GET", "/api/v1/origins", "")
		return !strings.Contains(body, `"version":""`)
	})
	return p
}

// lastSeen matches a time that shifts a little each second, because a peer computes it from the age
// that the leader reports.
var lastSeen = regexp.MustCompile(`("last_seen":)"[^"]+"`)

func TestReadCommandsMatchTheAPI(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	p.Publish(t, "one")
	client, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: p.RTMP, TCURL: "rtmp://h/deep/er"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if err := client.Publish("two"); err != nil {
		t.Fatal(err)
	}
	const placements = "/api/v1/placements"
	one := placements + "/__defaultVhost__/live/one"
	deep := placements + "/__defaultVhost__/deep%2Fer/two"
	origin := p.OriginOf(t, "live/one")
	for _, test := range []struct {
		command, path string
		shows         []string // in the table
	}{
		{"members", "/api/v1/members", []string{"NAME", "ADDR", "STATE", "ROLE", "VERSION", "STREAMS", "SESSIONS", "peer1", "alive", "leader"}},
		{"origin list", "/api/v1/origins", []string{"ID", "DEVICE_ID", "STATE", "WEIGHT", "o1", "dev-o1", "o2", "up"}},
		{"origin inspect o1", "/api/v1/origins/o1", []string{`"id": "o1"`, `"endpoints"`, `"rtmp"`}},
		{"placement list", placements + "?", []string{"STREAM", "ORIGIN", "__defaultVhost__/live/one", "__defaultVhost__/deep%2Fer/two"}},
		{"placement list -prefix live/", placements + "?prefix=live%2F", []string{"live/one", "!deep"}},
		{"placement list -prefix __defaultVhost__/deep", placements + "?prefix=__defaultVhost__%2Fdeep", []string{"deep%2Fer/two", "!live/one"}},
		{"placement list -origin unknown", placements + "?origin=unknown", []string{"STREAM", "!live/one"}},
		{"placement list -origin " + origin, placements + "?origin=" + origin, []string{"live/one"}},
		{"placement get live/one", one, []string{`"origin": "` + origin + `"`, `"publishing": true`, `"sessions": 1`}},
		{"placement get __defaultVhost__/live/one", one, []string{`"name": "one"`}},
		{"placement get deep%2Fer/two", deep, []string{`"app": "deep/er"`}},
		{"placement explain live/one", one + "/explain?protocol=rtmp", []string{"placed on " + origin, "ORIGIN", "o1", "o2", "true"}},
		{"placement explain live/new -protocol http", placements + "/__defaultVhost__/live/new/explain?protocol=http", []string{"not placed; it would go to o", "o1", "o2"}},
		{"placement explain live/new -protocol srt", placements + "/__defaultVhost__/live/new/explain?protocol=srt", []string{"not placed"}},
		{"placement history live/one", one + "/history", []string{"AT", "KIND", "placed", "published"}},
		{"session list", "/api/v1/sessions", []string{"ID", "CLIENT", "rtmp", "127.0.0.1:", "live/one", "true"}},
	} {
		_, body := p.Local().Call(t, "GET", test.path, "")
		got := p.MustRun(t, strings.Fields(test.command+" -format json")...)
		same := lastSeen.ReplaceAllString(got, "$1") == lastSeen.ReplaceAllString(body, "$1")
		if !same && !strings.HasPrefix(test.command, "session") {
			t.Errorf("%s -format json prints %s; want the API's own body %s", test.command, got, body)
		}
		table := p.MustRun(t, strings.Fields(test.command)...)
		for _, want := range test.shows {
			if strings.HasPrefix(want, "!") {
				if strings.Contains(table, want[1:]) {
					t.Errorf("%s shows %s in\n%s", test.command, want[1:], table)
				}
			} else if !strings.Contains(table, want) {
				t.Errorf("%s lacks %q:\n%s", test.command, want, table)
			}
		}
		if strings.Contains(table, "\x1b") {
			t.Errorf("%s prints escape codes into a pipe", test.command)
		}
	}
}

func TestWriteCommandsChangeState(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	encoder := p.Publish(t, "one")
	origin := p.OriginOf(t, "live/one")
	quiet := func(args ...string) {
		t.Helper()
		if out := p.MustRun(t, args...); out != "" {
			t.Errorf("srsx %v prints %q; want silence when it is done", args, out)
		}
	}
	quiet("placement", "move", "live/one", "-to", agenttest.OtherOrigin(origin)) // flags after arguments
	if got := p.OriginOf(t, "live/one"); got != agenttest.OtherOrigin(origin) {
		t.Errorf("after move the stream is on %s; want %s", got, agenttest.OtherOrigin(origin))
	}
	agenttest.RequireFrames(t, p.Play(t, "one"), "one") // the encoder has followed
	quiet("placement", "forget", "live/one")
	<-encoder.Done
	if got := p.OriginOf(t, "live/one"); got != "" {
		t.Errorf("after forget the stream is on %s", got)
	}
	quiet("origin", "weight", "o1", "7")
	if got := p.Origins(t)["o1"].Weight; got != 7 {
		t.Errorf("weight = %d; want 7", got)
	}
	quiet("origin", "drain", "o1")
	if got := p.State(t, "o1"); got != "draining" {
		t.Errorf("after drain o1 is %s", got)
	}
	quiet("origin", "ready", "o1")
	if got := p.State(t, "o1"); got != "up" {
		t.Errorf("after ready o1 is %s", got)
	}
	quiet("origin", "remove", "o1")
	if got := p.State(t, "o1"); got != "" {
		t.Errorf("after remove o1 is %s", got)
	}
	if out := p.MustRun(t, "origin", "drain", "-format", "json", "-deadline=1h", "o2"); out != `{"code":0}`+"\n" {
		t.Errorf("drain -format json prints %q; want the API's body", out)
	}
	if out := p.MustRun(t, "origin", "inspect", "o2"); !strings.Contains(out, "drain_until") {
		t.Errorf("a drain with a deadline shows none: %s", out)
	}
}

func TestKickEndsOneSession(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	encoder := p.Publish(t, "one")
	var data struct{ Sessions []struct{ ID string } }
	p.Get(t, "/api/v1/sessions", &data)
	if len(data.Sessions) != 1 {
		t.Fatalf("%d sessions; want 1", len(data.Sessions))
	}
	p.MustRun(t, "session", "kick", data.Sessions[0].ID)
	<-encoder.Done
	waittest.Eventually(t, "the session is gone", func() bool { return p.Metric(t, "srsx_sessions") == 0 })
	lines := p.Logged("session ended")
	id := data.Sessions[0].ID
	if len(lines) != 1 || lines[0]["reason"] != "session ended by operator" || fmt.Sprintf("%.0f", lines[0]["id"]) != id {
		t.Errorf("the log says %v; want one line, of the end of %s by an operator", lines, id)
	}
	code, _, errs := p.Run("session", "kick", id)
	agenttest.RequireOneLine(t, "kick again", code, command.ExitFailed, errs, "not found")
}

func TestDrainEndsSessionsAtItsDeadline(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	encoder := p.Publish(t, "one")
	origin := p.OriginOf(t, "live/one")
	p.MustRun(t, "origin", "drain", origin, "-keep")
	p.Publish(t, "two")
	if got := p.OriginOf(t, "live/two"); got != agenttest.OtherOrigin(origin) {
		t.Errorf("a new stream is on %s; want %s, as %s drains", got, agenttest.OtherOrigin(origin), origin)
	}
	select {
	case <-encoder.Done:
		t.Fatal("a drain without a deadline ended a session")
	default:
	}
	p.MustRun(t, "origin", "drain", origin, "-keep", "-deadline", "10ms")
	<-encoder.Done
	p.Publish(t, "one")
	if got := p.OriginOf(t, "live/one"); got != agenttest.OtherOrigin(origin) {
		t.Errorf("the encoder came back on %s; want %s", got, agenttest.OtherOrigin(origin))
	}
}

func TestCommandErrorsAndExitCodes(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	for line, want := range map[string]struct {
		code int
		text string
	}{
		"placement get live/none":                  {command.ExitFailed, "placement of live/none: not found"},
		"placement history":                        {command.ExitUsage, "placement history needs STREAM"},
		"placement get":                            {command.ExitUsage, "placement get needs STREAM"},
		"placement get live":                       {command.ExitUsage, "not a stream name"},
		"placement get live/%zz":                   {command.ExitUsage, "not a stream name"},
		"placement get a/b/c/d":                    {command.ExitUsage, "not a stream name"},
		"placement get live/a live/b":              {command.ExitUsage, `stray argument "live/b"`},
		"placement get -- -x/y":                    {command.ExitFailed, "-x/y: not found"},
		"placement forget live/none":               {command.ExitFailed, "stream not placed"},
		"placement move live/none -to o1":          {command.ExitFailed, "stream not placed"},
		"placement move live/none":                 {command.ExitUsage, "move needs -to ID"},
		"placement explain live/x -protocol nntp":  {command.ExitFailed, "none of rtmp, http, api, srt, rtc"},
		"placement list stray":                     {command.ExitUsage, `stray argument "stray"`},
		"placement list -prefix":                   {command.ExitUsage, "-prefix needs a value"},
		"placement list -format xml":               {command.ExitUsage, "neither table nor json"},
		"placement list -no-such":                  {command.ExitUsage, "unknown flag -no-such; allowed: -addr"},
		"placement nonsense":                       {command.ExitUsage, `no command "nonsense"`},
		"origin inspect unknown":                   {command.ExitFailed, `origin "unknown": not found`},
		"origin drain unknown":                     {command.ExitFailed, "not"},
		"origin drain o1 -deadline soon":           {command.ExitUsage, "-deadline"},
		"origin drain o1 -deadline -5m":            {command.ExitFailed, "not a duration such as 10m"},
		"origin ready unknown":                     {command.ExitFailed, "not"},
		"origin remove unknown":                    {command.ExitFailed, "not"},
		"origin weight o1":                         {command.ExitUsage, "origin weight needs ID N"},
		"origin weight o1 heavy":                   {command.ExitUsage, `"heavy" is not a number`},
		"origin weight o1 20000":                   {command.ExitFailed, "from 0 to 10000"},
		"origin weight o1 1 2":                     {command.ExitUsage, `stray argument "2"`},
		"session kick 99":                          {command.ExitFailed, "not found"},
		"session kick x":                           {command.ExitFailed, "not found"},
		"members -token wrong":                     {command.ExitFailed, "wrong token"},
		"members -token @/no/such/file":            {command.ExitFailed, "/no/such/file"},
		"monitor -interval 0s":                     {command.ExitUsage, "-interval"},
		"monitor -count x":                         {command.ExitUsage, "-count"},
		"members -addr http://127.0.0.1:1":         {command.ExitFailed, "no peer at http://127.0.0.1:1: dial tcp 127.0.0.1:1"},
		"placement watch -addr 127.0.0.1:1":        {command.ExitFailed, "no peer at http://127.0.0.1:1"},
		"members -addr http://127.0.0.1:1:1":       {command.ExitFailed, "address of the peer"},
		"members -addr http://" + p.RTMP:           {command.ExitFailed, "http://" + p.RTMP},
		"members -addr http://" + p.HTTP:           {command.ExitFailed, "no such"},
		"version stray":                            {command.ExitUsage, "stray"},
		"help nonsense":                            {command.ExitUsage, "nonsense"},
		"nonsense":                                 {command.ExitUsage, "nonsense"},
		"-nonsense":                                {command.ExitUsage, "unknown flag -nonsense"},
		"origin list -addr http://127.0.0.1:1 -h=": {command.ExitUsage, "-h"},
	} {
		code, out, errs := p.Run(strings.Fields(line)...)
		agenttest.RequireOneLine(t, line, code, want.code, errs, want.text)
		if out != "" || !strings.HasPrefix(errs, "srsx: ") {
			t.Errorf("%s: stdout %q, stderr %q; want only an error", line, out, errs)
		}
	}
}

func TestAddressAndTokenComeFromFlagOrEnvironment(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-token", "right"}})
	away := map[string]string{"SRSX_ADDR": "http://127.0.0.1:1", "SRSX_TOKEN": "right"}
	if code, _, errs := agenttest.RunEnv(away, "members", "-addr", p.System); code != command.ExitOK {
		t.Errorf("-addr beside SRSX_ADDR = %d %s; want the flag to win", code, errs)
	}
	near := map[string]string{"SRSX_ADDR": p.System, "SRSX_TOKEN": "wrong"}
	if code, _, errs := agenttest.RunEnv(near, "members"); code != command.ExitFailed || !strings.Contains(errs, "wrong token") {
		t.Errorf("SRSX_TOKEN=wrong = %d %s; want it used", code, errs)
	}
	if code, _, errs := agenttest.RunEnv(near, "members", "-token", "right"); code != command.ExitOK {
		t.Errorf("-token beside SRSX_TOKEN = %d %s; want the flag to win", code, errs)
	}
}

func TestVersionIsTheSameEverywhere(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	_, out, _ := agenttest.Run("version")
	name, version, _ := strings.Cut(strings.TrimSpace(out), " ")
	if name != "srsx" || version == "" {
		t.Fatalf("version prints %q", out)
	}
	if _, flagged, _ := agenttest.Run("--version"); flagged != out {
		t.Errorf("--version prints %q; version %q", flagged, out)
	}
	for _, addr := range []string{p.System, p.API, p.HTTP} {
		client := p.Local().Client
		response, err := client.Get("http://" + addr + "/api/v1/versions")
		if err != nil {
			t.Fatal(err)
		}
		body := make([]byte, 1000)
		n, _ := response.Body.Read(body)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK || !strings.Contains(string(body[:n]), strconv.Quote(version)) || !strings.Contains(string(body[:n]), `"code":0`) {
			t.Errorf("versions at %s = %d %s; want %s", addr, response.StatusCode, body[:n], version)
		}
	}
}

func TestDrainIsPlannedAwaitedAndCancelled(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{Server: "o1"})
	one := p.Publish(t, "one")
	two := p.Publish(t, "two")
	if out := p.MustRun(t, "plan", "drain", "o1"); !strings.HasPrefix(out, "2 streams: 2 to no origin\n") || !strings.Contains(out, "o1: draining") {
		t.Errorf("plan without another origin:\n%s", out)
	}
	p.StartOrigin(t, origintest.Config{Server: "o2"})
	if out := p.MustRun(t, "plan", "drain", "o1"); !strings.HasPrefix(out, "2 streams: 2 to o2\n") || !strings.Contains(out, "live/one") {
		t.Errorf("plan:\n%s", out)
	}
	if got := p.State(t, "o1"); got != "up" {
		t.Errorf("o1 is %s after the plan; want it up", got)
	}

	waited := make(chan string, 1)
	wait := func(args ...string) {
		_, out, errs := p.Run(append([]string{"origin", "drain", "o1", "-keep", "-wait"}, args...)...)
		waited <- out + errs
	}
	go wait()
	waittest.Eventually(t, "o1 drains", func() bool { return p.State(t, "o1") == "draining" })
	p.MustRun(t, "origin", "ready", "o1")
	if output := <-waited; !strings.Contains(output, "cancelled") {
		t.Errorf("a cancelled wait says %q", output)
	}

	go wait("-deadline", "2s")
	<-one.Done
	<-two.Done
	if output := <-waited; !strings.HasPrefix(output, "2 streams left, ended at ") || !strings.HasSuffix(output, "0 streams left\n") {
		t.Errorf("the wait says %q", output)
	}
	p.Publish(t, "one")
	if got := p.OriginOf(t, "live/one"); got != "o2" {
		t.Errorf("the stream came back on %s; want o2, as planned", got)
	}
}
