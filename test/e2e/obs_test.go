//go:build full

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// obsGlobal disables the first-run wizard. obsProfile selects small frames and one key frame a
// second.
const (
	obsGlobal = `[General]
FirstRun=true
EnableAutoUpdates=false
InfoIncrement=99
[Basic]
Profile=srsx
ProfileDir=srsx
SceneCollection=srsx
SceneCollectionFile=srsx
`
	obsProfile = `[General]
Name=srsx
[Video]
BaseCX=320
BaseCY=240
OutputCX=320
OutputCY=240
FPSType=1
FPSInt=25
[Output]
Mode=Simple
[SimpleOutput]
VBitrate=500
ABitrate=96
StreamEncoder=x264
Preset=ultrafast
UseAdvanced=true
x264Settings=keyint=25
[Audio]
SampleRate=44100
`
)

// display starts an X server without a screen and returns its name.
func display(t *testing.T) string {
	t.Helper()
	x := peertest.Run(t, peertest.Command{Path: toolPath(t, "Xvfb"), Args: []string{
		"-displayfd", "1", "-screen", "0", "1024x768x24", "-nolisten", "tcp",
	}})
	number := regexp.MustCompile(`(?m)^\d+$`)
	var name string
	waittest.Eventually(t, "X server", func() bool {
		name = number.FindString(x.Output())
		return name != ""
	})
	return ":" + name
}

// obs publishes an empty scene and silence by OBS Studio until the test ends.
func obs(t *testing.T, server, key string) *peertest.Process {
	t.Helper()
	return obsAt(t, nil, server, key)
}

// obsAt is obs on a host. nil is this machine.
func obsAt(t *testing.T, host peertest.Host, server, key string) *peertest.Process {
	t.Helper()
	service, err := json.Marshal(map[string]any{
		"type": "rtmp_custom", "settings": map[string]any{"server": server, "key": key, "use_auth": false},
	})
	if err != nil {
		t.Fatal(err)
	}
	scenes := `{"name":"srsx","current_scene":"Scene","current_program_scene":"Scene","scene_order":[{"name":"Scene"}],` +
		`"sources":[{"id":"scene","name":"Scene","settings":{"items":[]}}]}`
	home := t.TempDir()
	for name, content := range map[string]string{
		"global.ini":                       obsGlobal,
		"basic/profiles/srsx/basic.ini":    obsProfile,
		"basic/profiles/srsx/service.json": string(service),
		"basic/scenes/srsx.json":           scenes,
	} {
		file := filepath.Join(home, "obs-studio", name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return peertest.Run(t, peertest.Command{
		Path: toolPath(t, "obs"), Dir: home, Host: host,
		Args: []string{
			"--startstreaming", "--minimize-to-tray", "--multi", "--disable-updater", "--disable-shutdown-check",
			"--profile", "srsx", "--collection", "srsx",
		},
		Env: []string{
			"HOME=" + home, "XDG_CONFIG_HOME=" + home, "XDG_RUNTIME_DIR=" + home, "DISPLAY=" + display(t),
			"QT_QPA_PLATFORM=xcb", "LIBGL_ALWAYS_SOFTWARE=1",
			// Its plugins check for updates; nothing listens on this port.
			"https_proxy=http://127.0.0.1:9", "http_proxy=http://127.0.0.1:9",
		},
	})
}
