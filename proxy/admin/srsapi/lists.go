package srsapi

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/srs"
	"srsx/proxy/session/sessions"
)

const pageSize = 10 // the default of SRS

// entriesOf concatenates the origins' lists and tags each entry with its origin.
func entriesOf(answers []originAnswer, name string) []object {
	all := []object{}
	for _, answer := range answers {
		entries, _ := answer.body[name].([]any)
		for _, entry := range entries {
			if fields, ok := entry.(object); ok {
				fields["origin"] = answer.origin
				all = append(all, fields)
			}
		}
	}
	return all
}

// list serves the vhosts, streams or clients.
func (a *API) list(r *http.Request, name string) (object, error) {
	part, err := jsonapi.PageOf(r, pageSize)
	if err != nil {
		return nil, err
	}
	entries, answers := a.entries(r, name, part.Start+part.Count)
	return identity(object{name: jsonapi.Cut(entries, part), "missing": failedOrigins(answers)}), nil
}

// entries returns at least the first count entries of a list.
func (a *API) entries(r *http.Request, name string, count int) ([]object, []originAnswer) {
	switch a.config.Role {
	case proxy.RoleEdge:
		return a.edgeEntries(r, name), nil
	case proxy.RoleBoth:
		return a.entriesWithViewers(r, name)
	default:
		return a.originEntries(r, name, count)
	}
}

func (a *API) originEntries(r *http.Request, name string, count int) ([]object, []originAnswer) {
	if name == "vhosts" {
		merged, _, answers := a.askVHosts(r)
		return merged, answers
	}
	answers := a.origins.askAll(r, http.MethodGet, "/api/v1/"+name+"/?start=0&count="+strconv.Itoa(count))
	return entriesOf(answers, name), answers
}

// askVHosts merges the origins' vhosts by name. byID finds a vhost by its id on any origin.
func (a *API) askVHosts(r *http.Request) (merged []object, byID map[string]object, answers []originAnswer) {
	answers = a.origins.askAll(r, http.MethodGet, "/api/v1/vhosts/?start=0&count=10000")
	merged = []object{}
	byID = make(map[string]object)
	byName := make(map[string]object)
	for _, entry := range entriesOf(answers, "vhosts") {
		id, _ := entry["id"].(string)
		name, _ := entry["name"].(string)
		origin := entry["origin"]
		delete(entry, "origin")
		sum := byName[name]
		if sum == nil {
			entry["origins"] = []any{origin}
			sum = entry
			byName[name] = entry
			merged = append(merged, entry)
		} else {
			addUp(sum, entry, 2)
			origins, _ := sum["origins"].([]any)
			sum["origins"] = append(origins, origin)
		}
		byID[id] = sum
	}
	return merged, byID, answers
}

// entry serves one entry of a list.
func (a *API) entry(r *http.Request, list string) (object, error) {
	id := r.PathValue("id")
	name := strings.TrimSuffix(list, "s")
	var entries []object
	if a.config.Role.Pulls() {
		entries, _ = a.entries(r, list, allEntries)
	}
	if list == "clients" { // hooks name a client by its session
		entries = append(entries, a.localClients(func(e *sessions.Entry) bool { return strconv.FormatUint(e.ID, 10) == id })...)
	}
	entry := indexBy(entries, "id")[id]
	if entry == nil {
		entry = a.originEntry(r, name, id)
	}
	if entry == nil {
		return nil, fmt.Errorf("%s %q: %w", name, id, lb.ErrNotFound)
	}
	return identity(object{name: entry}), nil
}

// originEntry returns an entry from the origin that knows its id, or nil.
func (a *API) originEntry(r *http.Request, name, id string) object {
	if name == "vhost" {
		_, byID, _ := a.askVHosts(r)
		return byID[id]
	}
	for _, answer := range a.origins.askAll(r, http.MethodGet, "/api/v1/"+name+"s/"+url.PathEscape(id)) {
		if fields, ok := answer.body[name].(object); ok {
			fields["origin"] = answer.origin
			return fields
		}
	}
	return nil
}

// Origins do not see the viewers of an edge, so the edge describes them in SRS's format. Numbers
// are float64, as in the origins' decoded lists. Rates are averages since a session started.

const allEntries = 1_000_000 // a count that selects a whole list

// edgeEntries returns a list of role edge: this peer's sessions alone, as at an edge of SRS.
func (a *API) edgeEntries(r *http.Request, name string) []object {
	if name == "clients" {
		return a.localClients(func(e *sessions.Entry) bool { return !isPull(e) })
	}
	vhosts, streams := a.localStreams()
	if name == "vhosts" {
		return vhosts
	}
	upstream, _ := a.originEntries(r, name, allEntries) // only for what the edge does not parse
	own := indexBy(streams, "url")
	for streamURL, from := range indexBy(upstream, "url") {
		if stream := own[streamURL]; stream != nil {
			copyFields(stream, from, "video", "audio", "frames", "origin")
		}
	}
	return streams
}

// entriesWithViewers returns a list of role both: the origins' entries, with this peer's viewers in
// place of its pulls.
func (a *API) entriesWithViewers(r *http.Request, name string) ([]object, []originAnswer) {
	entries, answers := a.originEntries(r, name, allEntries)
	if name == "clients" {
		return a.replacePulls(entries), answers
	}
	field := "url"
	keyOf := srs.StreamURL
	if name == "vhosts" {
		field = "name"
		keyOf = func(s lb.Stream) string { return s.VHost }
	}
	index := indexBy(entries, field)
	for _, e := range a.config.Sessions.All() {
		sum := index[keyOf(e.Request.Stream)]
		switch {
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
func (a *API) replacePulls(clients []object) []object {
	const tolerance = 2 // seconds
	viewers := a.localClients(func(e *sessions.Entry) bool { return e.Request.Shared })
	known := indexBy(clients, "url")
	for _, viewer := range viewers {
		if other := known[fmt.Sprint(viewer["url"])]; other != nil {
			copyFields(viewer, other, "vhost", "stream", "origin")
		}
	}
	ages := make(map[string][]float64)
	for _, pull := range a.localSessions(isPull) {
		streamURL := srs.StreamURL(pull.Request.Stream)
		ages[streamURL] = append(ages[streamURL], time.Since(pull.Started).Seconds())
	}
	return append(slices.DeleteFunc(clients, func(client object) bool {
		streamURL := fmt.Sprint(client["url"])
		alive, _ := client["alive"].(float64)
		at := slices.IndexFunc(ages[streamURL], func(age float64) bool { return client["publish"] == false && math.Abs(age-alive) < tolerance })
		if at >= 0 {
			ages[streamURL] = slices.Delete(ages[streamURL], at, at+1)
		}
		return at >= 0
	}), viewers...)
}

func copyFields(to, from object, names ...string) {
	for _, name := range names {
		to[name] = from[name]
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

// addUp merges the nth origin's figures into sum. Amounts are added, percentages and loads are
// averaged, and other fields keep their first value.
func addUp(sum, more object, nth int) {
	for name, value := range more {
		before, known := sum[name]
		if !known {
			sum[name] = value
			continue
		}
		switch value := value.(type) {
		case object:
			if before, ok := before.(object); ok {
				addUp(before, value, nth)
			}
		case float64:
			before, ok := before.(float64)
			switch {
			case !ok:
			case strings.HasSuffix(name, "_percent"), strings.HasPrefix(name, "load_"):
				sum[name] = before + (value-before)/float64(nth)
			case strings.HasSuffix(name, "bytes"), strings.HasSuffix(name, "kbyte"), strings.HasSuffix(name, "KBps"),
				strings.HasPrefix(name, "conn_"), strings.HasPrefix(name, "cpus"),
				strings.HasSuffix(name, "_30s"), name == "clients", name == "streams":
				sum[name] = before + value
			}
		}
	}
}
