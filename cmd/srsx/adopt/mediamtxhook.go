package adopt

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/gate/hook"
	"srsx/proxy/origin/kind"
)

// With authMethod http, MediaMTX asks a hook about every action that authHTTPExclude does not list. The peer takes over
// publish and read. The origin must then stop asking, because it sees only the peer's address, and a token may work only
// once. It has one method for all actions, so it gets a list of users: the peers, and anyone for the excluded actions.

const excludeKey = "authHTTPExclude"

// moveHook lets the peer ask the hook, unless the operator keeps it at the origin.
func (f *mtxFile) moveHook() error {
	excluded, err := f.readExcluded()
	if err != nil {
		return fmt.Errorf("%s: %s: %w", f.place(excludeKey), excludeKey, err)
	}

	if why := f.whyHookStays(excluded); why != "" || f.keepHooks {
		return f.keepHook(f.place("authMethod"), why)
	}

	isAsked := func(action string) bool { return !slices.Contains(excluded, mtxPermission{Action: action}) }
	if isAsked("publish") {
		f.hooks.add("on_publish", f.text("authHTTPAddress"))
	}
	if isAsked("read") {
		f.hooks.add("on_play", f.text("authHTTPAddress"))
	}
	f.hooks.add("format", string(hook.MediaMTX))
	f.hooks.add("timeout", hookTimeout)

	f.users = []mtxUser{{User: anyUser, Permissions: excluded}}
	peers := mtxUser{User: anyUser, IPs: networkTexts(f.peers), Permissions: []mtxPermission{{Action: "publish"}, {Action: "read"}}}
	f.originUsers = append(slices.Clone(f.users), peers)
	f.change("authMethod", "internal")

	f.noteMovedHook()
	f.noteClosedPorts(isAsked)

	return nil
}

// readExcluded returns the permissions that need no hook.
func (f *mtxFile) readExcluded() (excluded []mtxPermission, err error) {
	encoded := []byte("[]")
	if !f.newest.Has(kind.Version{1, 21}) {
		encoded = []byte(`[{"action": "api"}, {"action": "metrics"}, {"action": "pprof"}]`)
	}
	if value := f.values[strings.ToLower(excludeKey)]; value != nil {
		encoded, err = json.Marshal(value)
	}
	if err == nil {
		err = json.Unmarshal(encoded, &excluded)
	}

	for _, prefix := range []string{"RTSP_", "MTX_"} {
		excluded = f.changePermissions(prefix+strings.ToUpper(excludeKey), excluded)
	}

	return excluded, err
}

// whyHookStays returns "" if the peer can ask the hook as MediaMTX does.
func (f *mtxFile) whyHookStays(excluded []mtxPermission) string {
	isForSomePaths := func(p mtxPermission) bool { return p.Path != "" && (p.Action == "publish" || p.Action == "read") }

	switch {
	case f.text("authHTTPAddress") == "":
		return "authHTTPAddress is not set here, so the hook cannot move"
	case slices.ContainsFunc(excluded, isForSomePaths):
		return "a peer asks its hook about all paths, so let the hook admit those of " + excludeKey + ", and remove them there"
	case f.text("authHTTPFingerprint") != "":
		return "a peer cannot check authHTTPFingerprint, so give the hook a valid certificate, and remove that key"
	case f.hasOlderLogins():
		return "the origin would apply keys such as readUser in place of the hook, so remove them"
	case f.hasVariable("MTX_AUTHINTERNALUSERS") || f.hasVariable("RTSP_AUTHINTERNALUSERS"):
		return "the origin would apply the variables for " + usersKey + " in place of the hook, so remove them"
	default:
		return ""
	}
}

func (f *mtxFile) noteMovedHook() {
	f.note("The peer now asks the hook. It waits only "+hookTimeout+", and the origin's API does not know the id of a call.",
		"Let your application answer within that time, and end clients with srsx session kick.")
	f.danger("The peer does not end a session at the hook's expireAt. It also takes NAME and live/NAME for one stream.",
		"If your hook sends that time, or gives such paths different rights, add -keep-hooks.")
}

// noteClosedPorts names the ports that stay at the origin, and whose clients the hook has admitted.
func (f *mtxFile) noteClosedPorts(isAsked func(action string) bool) {
	var closed []string
	for _, action := range []string{"api", "metrics", "pprof", "playback", "ui"} {
		if f.isOn(action) && isAsked(action) {
			closed = append(closed, action)
		}
	}

	if f.keepRTSP && f.serves("rtsp") {
		closed = append(closed, "rtsp")
		f.notePeersHost()
	}
	if f.keepsMoQ() && f.isOn("moq") {
		closed = append(closed, "moq")
	}

	if len(closed) > 0 {
		f.note("The origin no longer asks the hook, so it refuses those clients of "+strings.Join(closed, ", ")+" that the hook has admitted.",
			"Give them a user under "+usersKey+" in the copy. Or add -keep-hooks, if the hook ignores the client's address.")
	}
}
