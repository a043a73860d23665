package operator_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// requireTexts wants each text in the output, and none of those that start with "!". It ignores how lines wrap.
func requireTexts(t *testing.T, output string, texts ...string) {
	t.Helper()

	words := strings.Join(strings.Fields(output), " ")
	for _, text := range texts {
		phrase, isUnwanted := strings.CutPrefix(text, "!")
		if strings.Contains(words, phrase) == isUnwanted {
			t.Errorf("want %q in:\n%s", text, output)
		}
	}
}

func TestStatusFollowsAPeerWithAReadOnlyToken(t *testing.T) {
	t.Parallel()

	const token = "0123456789abcdef0123456789abcdef"
	p := agenttest.Start(t, agenttest.Options{Config: "tokens: [{name: look, role: read, token: " + token + "}]"})
	requireTexts(t, p.MustRun(t, "status", "-token", token), "needs attention", "no origin is registered", "next: srsx origin list", "!heartbeat {")

	p.StartOrigin(t, origintest.Config{Server: "o1"})
	p.Publish(t, "one")
	agenttest.RequireFrames(t, p.Play(t, "one"), "one")
	waittest.Eventually(t, "status counts the stream and its viewer", func() bool {
		_, out, _ := p.Run("status", "-token", token)
		return strings.Contains(out, "1 of 1 up") && strings.Contains(out, "1 live") && strings.Contains(out, "1 watching")
	})

	p.MustRun(t, "origin", "drain", "o1", "-keep")
	code, out, errs := p.Run("status", "-token", token)
	agenttest.RequireOneLine(t, "status", code, command.ExitFailed, errs, "bad")
	requireTexts(t, out, "the leader is peer1", "0 of 1 up, 1 draining", "next: srsx origin ready o1", "!not checked")
}

func TestStatusIsBadWhenAnEncoderIsRefused(t *testing.T) {
	t.Parallel()

	for config, want := range map[string]string{
		`rules: [{match: "*/live/two", pool: empty}]`: "1 encoder not served, because no origin takes the stream; for example at peer1, live/two",
		"limits: {sessions: 1}":                       "limit reached: sessions next: raise it",
	} {
		p := agenttest.Start(t, agenttest.Options{Config: config})
		p.StartOrigin(t, origintest.Config{})
		p.Publish(t, "one")
		_, err := p.TryPublish(t, "two")

		code, out, _ := p.Run("status")
		requireTexts(t, out, "1 refused", want)
		if code != command.ExitFailed || p.Metric(t, "srsx_clients_failed") != 1 {
			t.Errorf("%s: exit code %d after %v; want 1, and one client in the metric", config, code, err)
		}
	}
}

func TestStatusCountsConnectionsBeyondTheLimit(t *testing.T) {
	t.Parallel()

	const limit = 30 // the system API has it too
	p := agenttest.Start(t, agenttest.Options{Config: fmt.Sprintf("limits: {connections: %d}", limit)})
	for range limit {
		_, _ = p.Connect(t, "")
	}

	waittest.Eventually(t, "status counts a further connection", func() bool {
		_, _ = p.Connect(t, "") // on a slow machine, an earlier one may have timed out
		_, out, _ := p.Run("status")

		return strings.Contains(strings.Join(strings.Fields(out), " "), "connections at -rtmp: limit reached")
	})
}

func TestStatusCountsAViewerOfAnEmptyPlaylist(t *testing.T) {
	t.Parallel()

	isPlaylist := func(_ http.ResponseWriter, r *http.Request) bool { return strings.HasSuffix(r.URL.Path, ".m3u8") }
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{Script: origintest.Script{HTTP: isPlaylist}})
	p.Publish(t, "one")
	p.HTTPStatus(t, "/live/one.m3u8")

	waittest.Eventually(t, "status names the playlist", func() bool {
		_, out, _ := p.Run("status", "-format", "json")
		return strings.Contains(out, "the playlist is empty")
	})
}

func TestStatusSaysThatNoPeerAnswers(t *testing.T) {
	t.Parallel()

	code, out, errs := agenttest.Run("status", "-addr", "127.0.0.1:1")
	agenttest.RequireOneLine(t, "status", code, command.ExitFailed, out+errs, "no peer at", "start one with srsx agent")
}

// answers has the data of a response, or the status of an error, by path.
type answers map[string]any

// fleetWith serves the answers of a healthy cluster, except for some.
func fleetWith(t *testing.T, changes answers) (addr string) {
	t.Helper()

	all := answers{
		"status/leader": `{"leader":"a"}`,
		"members": `{"members":[{"name":"a","state":"alive"},{"name":"b","state":"alive"},{"name":"old","state":"left"},` +
			`{"name":"paris/e","state":"alive","role":"outside"}]}`,
		"doctor":         `{"findings":[{"check":"quorum","level":"ok"},{"check":"clock","code":"setup","level":"warn"},{"check":"clock of b","level":"unknown"}]}`,
		"channels":       `{"channels":[{"state":"on-air","input":"b","pinned":"b","inputs":[{"name":"a"}]}]}`,
		"origins":        `{"origins":[{"state":"up"},{"state":"up"}]}`,
		"capacity":       `{"pools":[{"name":"*","origins":2,"fullness":0.25,"tightest":"cpu","can_lose_origin":true}]}`,
		"capacity/edges": `{"edges":[{"state":"up","fullness":0.1,"tightest":"sessions"}]}`,
		"health/streams": `{"total":2,"clients":{"served":9},"streams":[{"viewers":3,"behind":1},{"viewers":4}]}`,
	}
	maps.Copy(all, changes)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := all[strings.TrimPrefix(r.URL.Path, "/api/v1/")]
		if status, isError := answer.(int); isError {
			w.WriteHeader(status)
			return
		}

		_, _ = fmt.Fprintf(w, `{"code":0,"data":%s}`, answer)
	}))
	t.Cleanup(server.Close)

	return server.URL
}

func TestStatusFitsOneScreenAndNamesTheNextStep(t *testing.T) {
	t.Parallel()

	many := func(item string) string { return "[" + strings.Repeat(item+",", 4999) + item + "]" }
	const stalled = `{"display":"live/a;b\u001b","verdict":"encoder-stalls","trouble":true,"viewers":2}`

	for name, test := range map[string]struct {
		changes answers
		level   string
		shows   []string
	}{
		"healthy": {nil, "ok", []string{
			"Everything is fine.", "peers 2 of 2 alive; the leader is a", "origins 2 of 2 up", "edges 1 of 1 up", "2 live, 0 in trouble",
			"7 watching, 1 falling behind", "75% left at the origins (cpu)", "90% left at the edge", "advice on: clock", "!next:",
		}},
		"no leader": {
			answers{"status/leader": `{"leader":"a","undecided":"no majority"}`, "capacity": 503},
			"bad",
			[]string{"there is no leader", "none can start: no majority", "next: srsx doctor", "!not checked"},
		},
		"silent peer": {
			answers{"health/streams": `{"silent":["b"]}`, "doctor": `{"findings":[{"check":"ports of b","code":"port_closed","peer":"b","level":"warn"}]}`},
			"warn",
			[]string{"1 problem.", "1 of 2 alive", "no answer from b", "srsx doctor tests the ports"},
		},
		"peer that has just stopped": {
			answers{"health/streams": `{"silent":["b"]}`, "doctor": `{"findings":[{"check":"ports of b","code":"port_closed","peer":"b","level":"bad","what":"-cluster is not reached"}]}`},
			"warn",
			[]string{"1 problem.", "no answer from b"},
		},
		"codes decide, whatever the texts": {
			answers{
				"status/leader": `{"undecided":"no majority"}`, "health/streams": `{"silent":["b"]}`,
				"doctor": `{"findings":[{"check":"votes","code":"no_quorum","level":"bad"},{"check":"swap","code":"setup","level":"warn"},` +
					`{"check":"way to b","code":"port_closed","peer":"b","level":"bad"},{"check":"peers","level":"warn","what":"another matter"}]}`,
			},
			"bad",
			[]string{"3 problems.", "another matter", "advice on: swap", "!votes", "!way to b"},
		},
		"few viewers fail": {
			answers{"health/streams": `{"clients":{"served":900,"cut":2,"reason":"moved","text":"why","do":"how"}}`},
			"warn",
			[]string{"900 served; in the last minute 0 refused, 2 cut", "clients: why next: how"},
		},
		"one full origin": {
			answers{"capacity": `{"pools":[{"name":"*","origins":3,"fullness":0.38,"tightest":"connections"}],` +
				`"origins":[{"state":"up","full":true},{"state":"up"},{"state":"up"}]}`},
			"ok",
			[]string{"62% left at the origins (connections), but none at 1 origin;"},
		},
		"edge without room for one more viewer": {
			answers{"capacity/edges": `{"edges":[{"state":"full","fullness":0.38,"tightest":"bandwidth"}]}`},
			"ok",
			[]string{" 0% left at the edge", "!62%"},
		},
		"past event": {answers{"doctor": `{"findings":[{"check":"log","level":"warn","past":true}]}`}, "ok", []string{"advice on: log"}},
		"backup on air": {
			answers{"channels": `{"channels":[{"display":"live/show","state":"on-air","input":"slate.mp4","inputs":[{"name":"in/main"}]}]}`},
			"warn",
			[]string{"live/show plays slate.mp4 instead of in/main", "next: srsx channel inspect live/show"},
		},
		"failed request": {answers{"doctor": 500}, "warn", []string{"not checked", "next: srsx doctor"}},
		"lone edge": {
			answers{"members": `{"members":[{"name":"a","state":"alive","serves":"edge","leader":true}]}`},
			"ok",
			[]string{"upstreams 2 of 2 up", "room 90% left at the edge", "!leader"},
		},
		"one stream in trouble": {
			answers{"health/streams": `{"total":1,"streams":[` + stalled + `]}`},
			"warn",
			[]string{"(encoder-stalls)", `next: srsx stream inspect 'live/a;b\u001b'`},
		},
		"thousands in trouble": {
			answers{
				"health/streams": `{"total":5000,"streams":` + many(stalled) + `}`,
				"doctor":         `{"findings":` + many(`{"check":"origin x","code":"origin","level":"bad","what":"`+strings.Repeat("long ", 60)+`"}`) + `}`,
			},
			"bad",
			[]string{"5000 live, 5000 in trouble", "10000 watching", "more: srsx doctor lists them"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			addr := fleetWith(t, test.changes)
			code, out, errs := agenttest.Run("status", "-format", "short", "-addr", addr)
			requireTexts(t, out, test.shows...)
			if strings.Count(out+errs, "\n") > 23 || regexp.MustCompile(`.{81}`).MatchString(out) {
				t.Errorf("more than one screen:\n%s", out)
			}

			var status struct{ Data struct{ Level string } }
			_, out, _ = agenttest.Run("status", "-format", "json", "-addr", addr)
			err := json.Unmarshal([]byte(out), &status)
			if err != nil || status.Data.Level != test.level || (code == command.ExitFailed) != (test.level == "bad") {
				t.Errorf("level %q, exit code %d, %v; want %s", status.Data.Level, code, err, test.level)
			}
		})
	}
}

func TestOriginListNamesAFailureOfTLS(t *testing.T) {
	t.Parallel()

	addr := fleetWith(t, answers{"origins": `{"origins":[{"name":"new","why_down":"any text","down_code":"tls"},` +
		`{"name":"off","why_down":"connection refused"}]}`})

	_, _, errs := agenttest.Run("origin", "list", "-addr", addr)
	requireTexts(t, errs, "new is down: any text", "!off is down")
}

// The peers keep half of such a small limit free, so the origin is full at 50 %.
func TestStatusShowsNoRoomThatClientsCannotUse(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{Config: "origin-max-connections: 6"})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")

	for _, want := range []string{"% left at the origins (connections); ", "none at the origins: each has reached a limit"} {
		agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")
		waittest.Eventually(t, want, func() bool {
			_, out, _ := p.Run("status", "-format", "short")
			return strings.Contains(out, want)
		})
	}
}
