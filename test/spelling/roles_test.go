//go:build full

package spelling

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/test/kit/peertest"
)

// role is a way to put peers in front of an origin.
type role struct {
	name   string
	peers  []string  // the setting role of each peer, from the origin to the clients
	hooks  bool      // hooks guard the streams, not rules
	locks  bool      // stream keys guard the streams, not rules
	static bool      // the peer serves the origin's folder of HLS files
	open   direction // has no rules, so a peer may pass more of its requests unchanged
}

var roles = []role{
	{name: "proxy", peers: []string{"proxy"}},
	{name: "edge-proxy", peers: []string{"proxy", "edge"}},
	{name: "both", peers: []string{"both"}},
	{name: "edge", peers: []string{"edge"}},
	{name: "play-rules", peers: []string{"proxy"}, open: publish},
	{name: "publish-rules", peers: []string{"proxy"}, open: play},
	{name: "hooks", peers: []string{"proxy"}, hooks: true},
	{name: "stream-keys", peers: []string{"proxy"}, locks: true},
	{name: "static", peers: []string{"proxy"}, static: true},
}

// All clients share two addresses, and a refusal by a limit would hide a fault.
const commonConfig = `
rtc-candidate: 127.0.0.1
vhosts: [` + vhost + `]
limits: {connection_rate_per_address: -1, sessions_per_client: -1, session_rate: -1, session_rate_per_client: -1,
  placement_rate: -1, placement_rate_per_client: -1}
`

// protocols returns those of a product that this role guards. Without any, there is nothing to test.
func (r role) protocols(p product) []*protocol {
	if r.static && !p.static {
		return nil
	}

	served := slices.Clone(p.protocols)
	if pulls := r.peers[len(r.peers)-1] != "proxy"; pulls && !p.hasRTSPPort() && slices.Contains(served, rtmpPlay) {
		served = append(served, rtspPlay)
	}

	return slices.DeleteFunc(served, func(via *protocol) bool { return via.direction == r.open })
}

// start runs the peers. Clients connect to the last one.
func (r role) start(t *testing.T, binary string, o *origin, guarded []stream) []*peertest.Peer {
	config := commonConfig
	switch {
	case r.hooks:
		config += hooks(t, guarded)
	case r.locks:
		config += "access:\n" + keyHolderRules(play, guarded) + keyHolderRules(publish, guarded)
	default:
		config += "access:\n" + r.rules(play, guarded) + r.rules(publish, guarded)
	}
	if r.static {
		config += fmt.Sprintf("static: %q\n", o.HTML)
	}
	var peers []*peertest.Peer
	upstream := o.originEntry(o.Ports)
	for _, name := range r.peers {
		ports := peertest.FreePorts(t)
		peer := peertest.Start(t, peertest.Options{
			Ports: ports, Env: []string{"PROXY_RTSP_SERVER=" + ports.RTSP},
			Binary: binary, Node: name, Config: config + "role: " + name + "\norigins: [{" + upstream + "}]\n",
		})
		peer.AwaitOrigins(t, 1)
		if r.locks {
			lock(t, peer, guarded)
		}
		peers = append(peers, peer)
		upstream = o.originEntry(peer.Ports)
	}
	return peers
}

// originEntry lists the ports of the origin, or of a peer in front of it.
func (o *origin) originEntry(at *peertest.Ports) string {
	entry := fmt.Sprintf("id: upstream, rtmp: [%q], http: [%q], ", at.RTMP, at.HTTP)
	if o.speaks(whep) || o.speaks(whip) {
		entry += fmt.Sprintf("api: [%q], rtc: [%q], srt: [%q], ", at.API, at.RTC, at.SRT)
	}
	if o.hasRTSPPort() && (o.speaks(rtspPlay) || o.speaks(rtspPublish)) {
		entry += fmt.Sprintf("rtsp: [%q], ", at.RTSP)
	}
	return entry
}

// rules guards each stream by its exact name. A wildcard would also match many spellings, and hide faults.
func (r role) rules(d direction, guarded []stream) string {
	if d == r.open {
		return ""
	}
	var previews []string
	if r.static { // the peer serves the folder of an app only if a rule names it
		previews = append(previews, "org/hall/door")
	}
	names := []string{guardedApp + "/*"}
	for _, s := range guarded {
		if strings.HasPrefix(s.String(), cam.String()) {
			previews = append(previews, s.String()+".preview")
		}
		if s.app != guardedApp {
			names = append(names, s.String())
		}
	}
	return fmt.Sprintf("  %s:\n  - {match: [%s], allow: all}\n  - {match: [%s], keys: [%s]}\n  - {allow: all}\n",
		d, strings.Join(previews, ", "), strings.Join(names, ", "), d.key())
}

// keyHolderRules give the controls a key that opens locked streams. To the other clients these rules
// leave the streams open, so that only the locks keep them out.
func keyHolderRules(d direction, guarded []stream) string {
	var names []string
	for _, s := range guarded {
		names = append(names, s.String())
	}
	return fmt.Sprintf("  %s:\n  - {match: [%s/*], keys: [%s]}\n  - {match: [%s], from: [%s], keys: [%[3]s]}\n  - {allow: all}\n",
		d, guardedApp, d.key(), strings.Join(names, ", "), "127.0.0.2")
}

// lock creates keys that no client gets. Unlike a pattern, a key is for one vhost, and some origins have none.
func lock(t *testing.T, peer *peertest.Peer, guarded []stream) {
	api := client.New(peer.System, "", nil)
	for _, s := range guarded {
		for _, in := range []string{cmp.Or(s.vhost, lb.DefaultVHost), vhost} {
			for _, toPlay := range []bool{false, true} {
				name := lb.Stream{VHost: in, App: s.app, Name: s.name}.String()
				if _, _, err := api.CreateKey(t.Context(), client.KeyRequest{Stream: name, Play: toPlay}); err != nil {
					t.Fatalf("lock %s: %v", name, err)
				}
			}
		}
	}
}

// hooks starts a server that denies exactly the guarded names to clients without the key. As
// docs/reference/access.md demands, it guards john with john.doe: a peer cannot learn a hook's dotted names.
func hooks(t *testing.T, guarded []stream) string {
	isGuarded := make(map[stream]bool)
	for _, s := range guarded {
		isGuarded[stream{vhost: s.vhost, app: s.app, name: s.name}] = true
		stem, _, _ := strings.Cut(s.name, ".")
		isGuarded[stream{vhost: s.vhost, app: s.app, name: stem}] = true
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct{ Action, VHost, App, Stream, Param string }
		err := json.NewDecoder(r.Body).Decode(&asked)
		if err != nil {
			t.Errorf("the peer's call of a hook: %v", err)
		}
		// Like a pattern without a vhost, a name without one is guarded in every vhost.
		needsKey := strings.HasPrefix(asked.App+"/", guardedApp+"/") ||
			isGuarded[stream{app: asked.App, name: asked.Stream}] ||
			isGuarded[stream{vhost: asked.VHost, app: asked.App, name: asked.Stream}]
		hasKey := strings.Contains(asked.Param, direction(strings.TrimPrefix(asked.Action, "on_")).key())
		if needsKey && !hasKey {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, "0")
	}))
	t.Cleanup(server.Close)
	return fmt.Sprintf("hooks: {on_play: [%[1]q], on_publish: [%[1]q], timeout: 5s}\n", server.URL)
}
