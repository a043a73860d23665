package config_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"srsx/cmd/srsx/config"
	"srsx/proxy/admin/client"
)

const showChannel = `
channels:
  - name: live/show
    inputs:
      - in/main
      - in/backup
      - rtmp://studio.example.com/live/SECRET1
      - https://user:SECRET2@cdn.example.com/live/feed.flv?token=SECRET3
      - {file: /etc/srsx/slate.mp4}
    outputs:
      - rtmps://ingest.example.com/live/SECRET4
      - rtmp://ingest.example.com/SECRET5
  - {name: live/other, inputs: live/show, on_demand: yes}
`

func TestStoredChannelsMeanWhatTheFileMeans(t *testing.T) {
	own := peerUnder(t, showChannel, "").Definitions()
	if len(own) != 2 || len(own[0].Inputs) != 5 || own[0].Inputs[4].File != "/etc/srsx/slate.mp4" || !own[1].OnDemand {
		t.Fatalf("channels = %+v", own)
	}
	shared := peerUnder(t, "", sharedOf(t, showChannel).Text()).Definitions()
	if !reflect.DeepEqual(shared, own) {
		t.Errorf("stored channels = %+v; want %+v", shared, own)
	}
	if left := peerUnder(t, showChannel, "channels: []").Definitions(); len(left) > 0 {
		t.Errorf("an empty shared section leaves %+v", left)
	}
}

func TestKeysOfChannelsAreNeverShown(t *testing.T) {
	before := sharedOf(t, showChannel)
	diff := before.Diff(sharedOf(t, strings.ReplaceAll(showChannel, "SECRET4", "SECRET6")), "old", "new")
	texts := []string{before.Redacted(), diff}
	for _, c := range []*config.Config{peerUnder(t, showChannel, ""), peerUnder(t, "", showChannel)} {
		texts = append(texts, string(c.Redacted(c)))
		for _, section := range c.EffectiveSections() {
			texts = append(texts, section.Text)
		}
	}
	if all := strings.Join(texts, "\n"); strings.Contains(all, "SECRET") || !strings.Contains(all, "- in/backup") {
		t.Errorf("shown:\n%s", all)
	}
	if !strings.Contains(diff, "+") || !strings.Contains(diff, "rtmps://ingest.example.com/live/(hidden 5)") {
		t.Errorf("the diff does not show that a key has changed:\n%s", diff)
	}
	if _, err := config.ParseShared("text", before.Redacted()); err == nil || !strings.Contains(err.Error(), "placeholder") {
		t.Errorf("the shown form reads as a configuration: %v", err)
	}
}

func TestAddressOfAChannelMayBeInAFile(t *testing.T) {
	const address = "rtmp://ingest.example.com/live/SECRET"
	text := `channels: [{name: live/show, inputs: [in/main], outputs: ["@` + fileWith(t, address+"\r\n") + `"]}]`
	if got := peerUnder(t, text, "").Definitions()[0].Outputs[0].Reveal(); got != address {
		t.Errorf("output = %q", got)
	}
	shared, err := config.ReadShared(fileWith(t, text))
	if err != nil || !strings.Contains(shared.Text(), address) {
		t.Errorf("config apply does not read the file: %v", err)
	}
	for _, text := range []string{text, `channels: [{name: live/show, inputs: ["@` + fileWith(t, address) + `"]}]`} {
		if _, err := config.ParseShared("text", text); err == nil || !strings.Contains(err.Error(), "reads no @FILE") {
			t.Errorf("the API reads a file: %v", err)
		}
	}
}

func TestBadChannelsGetOneClearError(t *testing.T) {
	show := func(rest string) string { return "{name: live/show, " + rest + "}" }
	for channels, want := range map[string]string{
		"{inputs: [in/main]}":                                             "channels[0]: name is missing",
		"{name: show, inputs: [in/main]}":                                 "name: want app/name",
		"{name: 'live/show?key=SECRET', inputs: [in/main]}":               "name: want app/name",
		"{name: tv.example/live/show, inputs: [in/main]}":                 "vhosts does not list",
		show("outputs: []"):                                               "inputs is missing",
		show("input: [in/main]"):                                          `did you mean "inputs"`,
		show("inputs: [in/main, in/main]"):                                "inputs[1]: is listed twice",
		show("inputs: ['in/main?key=SECRET']"):                            "inputs[0]: want a stream",
		show("inputs: ['in/*']"):                                          "inputs[0]: want the public name",
		show("inputs: [/srv/slate.mp4]"):                                  "write a file as {file: PATH}",
		show("inputs: [{url: 'rtmp://host/live/SECRET'}]"):                `unknown key "url"`,
		show("inputs: [{file: 'rtmp://host/live/SECRET'}]"):               "write an address as a plain value",
		show("inputs: [{}]"):                                              "inputs[0]: want a stream",
		show("inputs: [studio.example.com/live/SECRET]"):                  "write an address with rtmp://",
		show("inputs: ['srt://host:9000?streamid=SECRET']"):               "must start with rtmp://",
		show("inputs: [a/b], outputs: ['http://host/SECRET']"):            "outputs[0]: the address must start with rtmp://",
		show("inputs: [a/b], outputs: ['rtmp://host:x/SECRET']"):          "outputs[0]: the address is not a valid URL",
		show("inputs: [" + strings.Repeat("a/b, ", 17) + "]"):             "the limit is 16",
		show("inputs: [a/b]") + ", " + show("inputs: [a/c]"):              "channels[1]: name: live/show is the name of an earlier channel",
		show("inputs: [live/show.main]"):                                  "some origins take live/show.main for the channel live/show",
		show("inputs: [live/show]"):                                       "makes a loop: live/show reads live/show",
		show("inputs: [a/b, a/c]") + ", {name: a/c, inputs: [live/show]}": "makes a loop: live/show reads a/c reads live/show",
		show("inputs: ['rtmp://127.0.0.1:11935/live/show']"):              "makes a loop",
		show("inputs: [a/b], outputs: ['rtmp://localhost:11935/a/b']"):    "makes a loop: live/show reads a/b reads live/show",
	} {
		path := fileWith(t, "\nchannels: ["+channels+"]")
		_, err := config.Source{Env: withoutEnv, File: path}.Load()
		if err == nil || !strings.HasPrefix(err.Error(), path+":2: ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v; want its line and %q", channels, err, want)
		}
	}
}

func TestChannelAllow(t *testing.T) {
	for setting, allowed := range map[string]map[string]bool{
		"": {
			"203.0.113.7": true, "2001:db8::7": true, "64:ff9b::203.0.113.7": true,
			"127.0.0.1": false, "::1": false, "0.0.0.0": false, "::": false, "10.1.2.3": false, "::ffff:192.168.0.1": false, "fd00::1": false,
			"169.254.0.1": false, "fe80::1%eth0": false, "100.64.0.1": false, "224.0.0.1": false, "64:ff9b::10.1.2.3": false, "2002:a01:203::": false,
		},
		"[Public, 10.1.0.0/16]": {"203.0.113.7": true, "10.1.2.3": true, "10.2.0.1": false},
		"10.1.0.0/16":           {"203.0.113.7": false, "10.1.2.3": true},
		"none":                  {"203.0.113.7": false},
	} {
		c := peerUnder(t, "channel-allow: "+setting, "")
		for addr, want := range allowed {
			if err := c.CheckChannelAddr(netip.MustParseAddr(addr)); (err == nil) != want {
				t.Errorf("channel-allow %q, %s: %v", setting, addr, err)
			}
		}
	}
}

func TestSharedChannelsPlayOnlyFilesWithinTheirFolders(t *testing.T) {
	top := t.TempDir()
	at := func(name string) string { return top + "/" + name }
	for _, err := range []error{
		os.MkdirAll(at("media/..data"), 0o700), os.Mkdir(at("media2"), 0o700), syscall.Mkfifo(at("media/pipe"), 0o600),
		os.WriteFile(at("media/..data/slate"), nil, 0o600), os.WriteFile(at("private"), nil, 0o600), os.WriteFile(at("media2/other"), nil, 0o600),
		os.Symlink("..data/slate", at("media/slate")), os.Symlink("../private", at("media/relative")),
		os.Symlink(at("private"), at("media/absolute")), os.Symlink("..", at("media/up")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]bool{
		"media/slate": true, "private": false, "media/../private": false, "media2/other": false, "media/relative": false,
		"media/absolute": false, "media/up/private": false, "media/pipe": false, "media/..data": false,
	} {
		channels := "channels: [{name: live/show, inputs: [{file: '" + at(name) + "'}]}]"
		file, err := peerUnder(t, "channel-dirs: "+at("media")+"\n"+channels, channels).OpenChannelFile(at(name))
		if (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
		_ = file.Close()
	}

	channels := "channels: [{name: live/show, inputs: [{file: '" + at("private") + "'}]}]"
	if err := peerUnder(t, "", channels).CheckChannels(); err == nil || !strings.Contains(err.Error(), "not in -channel-dirs") {
		t.Errorf("without -channel-dirs: %v", err)
	}
	own := peerUnder(t, channels, "")
	file, err := own.OpenChannelFile(at("private"))
	if err != nil {
		t.Fatalf("the peer's own channel: %v", err)
	}
	_ = file.Close()
	if _, err := own.OpenChannelFile(filepath.Join(top, "media2", "other")); err == nil {
		t.Error("a file that the peer's own channels do not name is opened")
	}
}

func TestAddedChannelMayAddSilence(t *testing.T) {
	d, err := config.ReadAddedChannel("cams/door", client.ChannelRequest{Inputs: []string{"in/a"}, AddSilence: true})
	if err != nil || !d.AddSilence {
		t.Errorf("got %+v, %v; want a channel with silence", d, err)
	}
}
