package agent_test

import (
	"path/filepath"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
)

const paidRules = "access: {play: [{match: [paid/*], keys: [k1]}, {allow: all}]}"

// requireSaid requires that a command succeeds, and has each text in its output or its warnings.
func requireSaid(t *testing.T, p *agenttest.Peer, args string, texts ...string) {
	t.Helper()
	code, out, errs := p.Run(strings.Fields(args)...)
	for _, text := range texts {
		if code != 0 || !strings.Contains(out+errs, text) {
			t.Errorf("%s = %d, %s%s; want %q", args, code, out, errs, text)
		}
	}
}

func TestEveryChangeSaysWhatItOpensAndCloses(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: paidRules})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")
	agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")

	liveRules := strings.Replace(paidRules, "paid", "live", 1)
	file := agenttest.WriteFile(t, liveRules)
	backup := filepath.Join(t.TempDir(), "backup")
	effect := []string{"opens paid/* to play", "closes live/* to play", "players that were admitted before stay (1), but only until the show ends"}

	requireSaid(t, p, "config diff "+file, effect...)
	requireSaid(t, p, "config apply "+file, effect...)
	p.MustRun(t, "snapshot", "save", backup)
	requireSaid(t, p, "config rollback 0", "opens live/* to play", "closes paid/* to play")
	requireSaid(t, p, "snapshot restore "+backup, effect...)

	requireSaid(t, p, "config rollback 0", "opens live")
	p.WriteConfig(t, liveRules)
	requireSaid(t, p, "reload", effect...)
	requireSaid(t, p, "key create live/cam", "closes live/cam to publish", "stay on air (1)")
}

func TestChangesSayWhatChannelsShowAndRefuse(t *testing.T) {
	t.Parallel()

	p := startWithoutOrigin(t, "")
	createKey(t, p, "paid/film", "-play")
	createKey(t, p, "live/show")

	file := agenttest.WriteFile(t, "channels: [{name: live/show, inputs: [paid/film, in/main]}]")
	requireSaid(t, p, "config apply "+file, "live/show (open) shows its input paid/film (needs a key)", "closes live/show to publish")
	requireSaid(t, p, "key create in/main -play", "shows its input in/main")
	requireSaid(t, p, "key create live/show", "is a channel")
	requireSaid(t, p, "config rollback 0", "opens live/show to publish (before: refused; now: needs a key)")
}

func TestListsThatGuardNothingGetAWarning(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for text, want := range map[string]string{
		"access:\n  play:\n#  - allow: none":                  ":2: access: play: has no value",
		paidRules + "\n---\n" + paidRules:                     ":3: access: play: replaces the list",
		"access:\n  play:\n  - {match: '^a/.+', allow: none}": `:3: access: play[0]: "^a/.+" can never match`,

		"access: {play: [{match: TV.example/a/*, allow: none}]}": "can never match",
	} {
		requireSaid(t, p, "config apply "+agenttest.WriteFile(t, text), want)
	}
}

func TestReloadOfAnEmptyFileChangesNothing(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: paidRules})
	for _, text := range []string{"", "\ufeff# managed by a program\r\n---\r\n"} {
		p.WriteConfig(t, text)
		code, _, errs := p.Run("reload")
		agenttest.RequireOneLine(t, "reload", code, command.ExitFailed, errs, "is empty")
		requireSaid(t, p, "access explain paid/film", "refused")
	}

	p.WriteConfig(t, "{}")
	requireSaid(t, p, "reload", "opens paid/*")
}

func TestOnlyKeyOpenEndsALock(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "vhosts: [tv.example, own.example]"})
	p.StartOrigin(t, origintest.Config{})
	tv := createKey(t, p, "tv.example/live/show")
	cam := createKey(t, p, "live/cam")

	p.WriteConfig(t, "vhosts: [www.example, own.example]")
	requireSaid(t, p, "reload", "tv.example stays a vhost", "also apply to www.example")
	for host, name := range map[string]string{"tv": "show", "www": "cam"} {
		if _, err := publishAt(t, p, "rtmp://"+host+".example/live", name); err == nil {
			t.Errorf("%s is open at %s", name, host)
		}
	}

	const explain = "access explain -publish rtmp://"
	requireSaid(t, p, explain+"tv.example/live/show?key="+tv.Secret, "by stream key")
	requireSaid(t, p, explain+"www.example/live/cam?key="+cam.Secret, "by stream key")
	requireSaid(t, p, explain+"own.example/live/cam", "admitted")

	p.MustRun(t, "key", "open", "www.example/live/cam")
	requireSaid(t, p, explain+"www.example/live/cam", "admitted")
	requireSaid(t, p, explain+"other.example/live/cam", "refused")
}

func TestAccessExplainReadsEveryProtocol(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "access: {play: [{from: 10.0.0.0/8}, {keys: k1}]}"})
	key := createKey(t, p, "live/cam")
	byKey := "by stream key " + key.ID

	for args, want := range map[string]string{
		"live/cam":                             "play rule 2: the address has no key",
		"live/cam -from 10.1.2.3":              "by rule 1",
		"live/cam -publish":                    "no stream key",
		"live/other -publish":                  "by default",
		"http://h/live/cam.m3u8?key=k1":        "by a key of rule 2",
		"wss://h/live/cam.flv?key=k2":          "wrong key",
		"webrtc://h/live/cam?key=k1":           "admitted",
		"rtmp://h/live/KEY -publish":           byKey,
		"rtmp://h/live/KEY":                    "is to publish",
		"srt://h:1?streamid=KEY&latency=20000": byKey,

		"srt://h:1?streamid=#!::r=live/cam?key=KEY,m=publish": byKey,
		"http://h/rtc/v1/whip/?app=live&stream=cam&key=KEY":   byKey,
	} {
		requireSaid(t, p, "access explain "+strings.Replace(args, "KEY", key.Secret, 1), want)
	}
	if strings.Contains(p.Log.String(), key.Secret) {
		t.Error("the log has the secret")
	}
}

func TestKeyCreateNamesTheOtherStreamsThatItCloses(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	p.StartOrigin(t, origintest.Config{})
	for _, name := range []string{"anna", "annabel", "anna/desk", "bob/desk", "{1}"} {
		p.Publish(t, name)
	}

	for _, step := range [][]string{
		{"live/anna", "closes live%2Fanna/desk", "closes live/{1}"},
		{"live/anna"},
		{"live/annabel"},
		{"live/bob", "closes live%2Fbob/desk"},
		{"club%2Flive/anna", "cannot work by"},
	} {
		_, _, warnings := p.Run("key", "create", "-play", step[0])
		requireTexts(t, step[0], warnings, step[1:]...)
		if strings.Count(warnings, "this key") != len(step[1:]) {
			t.Errorf("%s warns %q; want only %q", step[0], warnings, step[1:])
		}
	}
}

func TestKeyCreatePrintsAnSRTAddressForVLC(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})

	requireSaid(t, p, "key create live/cam", "streamid=#!::r=live/cam,m=request", "streamid=%23!::r=live/cam,m=request")
	requireSaid(t, p, "key create -play live/cam", "streamid=%23!::r=live/cam,key=")
}
