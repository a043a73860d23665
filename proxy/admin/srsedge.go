package admin

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// Origins do not see the viewers of an edge, so the edge describes them in SRS's format. Numbers
// are float64, as in the origins' decoded lists. Rates are averages since a session started.

const allEntries = 1_000_000 // a count that selects a whole list

func isPull(e *sessions.Entry) bool { return e.Request.Kind == "pull" }

// ownSessions returns some of this peer's sessions, the oldest first.
func (s *Server) ownSessions(keep func(*sessions.Entry) bool) []*sessions.Entry {
	list := slices.DeleteFunc(s.config.Sessions.All(), func(e *sessions.Entry) bool { return !keep(e) })
	slices.SortFunc(list, func(a, b *sessions.Entry) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) })
	return list
}

func (s *Server) ownClients(keep func(*sessions.Entry) bool) []object {
	list := []object{}
	for _, e := range s.ownSessions(keep) {
		r := e.Request
		client := trafficOf(e)
		maps.Copy(client, object{
			"id": strconv.FormatUint(e.ID, 10), "vhost": srsID(r.Stream.VHost), "stream": srsID(r.Stream.String()),
			"ip": r.Client.Addr().String(), "pageUrl": r.Page, "swfUrl": "", "tcUrl": r.TcURLOrDefault(),
			"url": proxy.StreamURL(r.Stream), "name": r.Stream.Name, "type": clientType(r), "publish": r.Publish,
			"alive": float64(time.Since(e.Started).Milliseconds()) / 1000,
		})
		s.redact(client)
		list = append(list, client)
	}
	return list
}

func srsID(name string) string { return fmt.Sprintf("vid-%.6x", sha256.Sum256([]byte(name))) }

func clientType(r proxy.Request) string {
	switch r.Kind {
	case "whip", "whep":
		return "rtc-" + r.Direction()
	case "ts", "mp3", "aac":
		return "flv-play"
	case "rtmp":
		if r.Publish {
			return "fmle-publish"
		}
	}
	return r.Kind + "-" + r.Direction()
}

func trafficOf(e *sessions.Entry) object {
	info := e.Info()
	kbps := func(n int64) float64 { return float64(8 * n / max(time.Since(e.Started), time.Second).Milliseconds()) }
	return object{
		"recv_bytes": float64(info.BytesIn), "send_bytes": float64(info.BytesOut),
		"kbps": object{"recv_30s": kbps(info.BytesIn), "send_30s": kbps(info.BytesOut)},
	}
}

// indexBy maps the values of a text field to the first entry with each.
func indexBy(entries []object, field string) map[string]object {
	index := make(map[string]object)
	for _, entry := range slices.Backward(entries) {
		key, _ := entry[field].(string)
		index[key] = entry
	}
	return index
}

// edgeEntries returns a list of role edge: this peer's sessions alone, as at an edge of SRS.
func (s *Server) edgeEntries(r *http.Request, name string) []object {
	if name == "clients" {
		return s.ownClients(func(e *sessions.Entry) bool { return !isPull(e) })
	}
	vhosts, streams := s.ownStreams()
	if name == "vhosts" {
		return vhosts
	}
	upstream, _ := s.originEntries(r, name, allEntries) // only for what the edge does not parse
	own := indexBy(streams, "url")
	for url, from := range indexBy(upstream, "url") {
		if stream := own[url]; stream != nil {
			stream["video"], stream["audio"], stream["frames"], stream["origin"] = from["video"], from["audio"], from["frames"], from["origin"]
		}
	}
	return streams
}

// ownStreams sums up this peer's sessions.
func (s *Server) ownStreams() (vhosts, streams []object) {
	vhosts = []object{}
	streams = []object{}
	byName := make(map[string]object)
	byStream := make(map[lb.Stream]object)
	for _, e := range s.ownSessions(func(*sessions.Entry) bool { return true }) {
		key := e.Request.Stream
		if byName[key.VHost] == nil {
			byName[key.VHost] = object{"id": srsID(key.VHost), "name": key.VHost, "enabled": true, "clients": 0.0, "hls": object{"enabled": false}}
			vhosts = append(vhosts, byName[key.VHost])
		}
		if byStream[key] == nil {
			byStream[key] = s.newStreamEntry(e.Request)
			streams = append(streams, byStream[key])
			addUp(byName[key.VHost], object{"streams": 1.0}, 1)
		}
		for _, sum := range []object{byName[key.VHost], byStream[key]} {
			addUp(sum, trafficOf(e), 1)
			if !isPull(e) {
				addUp(sum, object{"clients": 1.0}, 1)
			}
		}
		if _, known := byStream[key]["publish"].(object)["cid"]; e.Request.Publish || (isPull(e) && !known) { //nolint:errcheck // see newStreamEntry
			byStream[key]["publish"] = object{"active": true, "cid": strconv.FormatUint(e.ID, 10)}
		}
	}
	return vhosts, streams
}

func (s *Server) newStreamEntry(r proxy.Request) object {
	entry := object{
		"id": srsID(r.Stream.String()), "name": r.Stream.Name, "vhost": srsID(r.Stream.VHost), "app": r.Stream.App,
		"tcUrl": r.TcURLOrDefault(), "url": proxy.StreamURL(r.Stream), "live_ms": time.Now().UnixMilli(),
		"clients": 0.0, "frames": 0.0, "publish": object{"active": false}, "video": nil, "audio": nil,
	}
	s.redact(entry)
	return entry
}

// entriesWithViewers returns a list of role both: the origins' entries, with this peer's viewers in
// place of its pulls.
func (s *Server) entriesWithViewers(r *http.Request, name string) ([]object, []srsAnswer) {
	entries, answers := s.originEntries(r, name, allEntries)
	if name == "clients" {
		return s.replacePulls(entries), answers
	}
	field := "url"
	keyOf := proxy.StreamURL
	if name == "vhosts" {
		field = "name"
		keyOf = func(s lb.Stream) string { return s.VHost }
	}
	index := indexBy(entries, field)
	for _, e := range s.config.Sessions.All() {
		switch sum := index[keyOf(e.Request.Stream)]; {
		case sum == nil:
		case e.Request.Shared:
			addUp(sum, object{"clients": 1.0}, 1)
		case isPull(e):
			addUp(sum, object{"clients": -1.0}, 1)
		}
	}
	return entries, answers
}

// replacePulls recognizes a pull among the origins' players by its stream and its age.
func (s *Server) replacePulls(clients []object) []object {
	const tolerance = 2 // seconds
	viewers := s.ownClients(func(e *sessions.Entry) bool { return e.Request.Shared })
	known := indexBy(clients, "url")
	for _, viewer := range viewers {
		if other := known[fmt.Sprint(viewer["url"])]; other != nil {
			viewer["vhost"], viewer["stream"], viewer["origin"] = other["vhost"], other["stream"], other["origin"]
		}
	}
	ages := make(map[string][]float64)
	for _, pull := range s.ownSessions(isPull) {
		url := proxy.StreamURL(pull.Request.Stream)
		ages[url] = append(ages[url], time.Since(pull.Started).Seconds())
	}
	return append(slices.DeleteFunc(clients, func(client object) bool {
		url := fmt.Sprint(client["url"])
		alive, _ := client["alive"].(float64)
		at := slices.IndexFunc(ages[url], func(age float64) bool { return client["publish"] == false && math.Abs(age-alive) < tolerance })
		if at >= 0 {
			ages[url] = slices.Delete(ages[url], at, at+1)
		}
		return at >= 0
	}), viewers...)
}
