package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/lru"
)

// originNames converts between the ids of origins and their names.
type originNames struct {
	balancer lb.Balancer
	last     lru.Cache[lb.OriginID, string] // also of removed origins
}

func newOriginNames(balancer lb.Balancer) *originNames {
	return &originNames{balancer, lru.New[lb.OriginID, string](maxTracked)}
}

// resolve returns the id of the origin with this id or, failing that, this device id. It
// refuses a device id that several origins share, unless one has replaced the others. An unknown name is returned as it is, because
// the leader may know more origins than this peer.
func (n *originNames) resolve(name string) (lb.OriginID, error) {
	id := lb.OriginID(name)
	if _, known := n.balancer.Origin(id); known || name == "" {
		return id, nil
	}
	if first, found := n.firstReplica(name); found {
		return first, nil
	}
	named := slices.DeleteFunc(n.balancer.Origins(), func(o lb.OriginStatus) bool { return o.DeviceID != name })
	if successor, found := onlySuccessor(named); found {
		return successor, nil
	}
	var matches []string
	for _, o := range named {
		id = o.ID
		matches = append(matches, fmt.Sprintf("%s (%s, %s)", o.ID, o.IP, o.State))
	}
	if len(matches) > 1 {
		return "", jsonapi.Refuse(http.StatusConflict, fmt.Sprintf("%d origins are named %q; use an id: %s", len(matches), name, firstFew(matches)))
	}
	return id, nil
}

// onlySuccessor returns the one origin that is not down, if all have the same address. The others are
// then earlier runs of a container that gets a new id at each start.
func onlySuccessor(origins []lb.OriginStatus) (id lb.OriginID, found bool) {
	running := 0
	for _, o := range origins {
		if !o.IsSameServer(&origins[0].Origin) {
			return "", false
		}
		if o.State != lb.Down {
			id = o.ID
			running++
		}
	}
	return id, running == 1
}

// onOrigin calls do with the origin that the path names, or with each of its replicas.
func (n *originNames) onOrigin(do func(*http.Request, lb.OriginID) (object, error)) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		if replicas := n.replicasOf(r.PathValue("id")); len(replicas) > 1 {
			return onReplicas(r, replicas, do)
		}
		id, err := n.resolve(r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		return do(r, id)
	}
}

// of returns an origin's name. A removed origin keeps its last known name, for events.
func (n *originNames) of(id lb.OriginID) string {
	if o, ok := n.balancer.Origin(id); ok {
		n.last.Add(id, o.Name())
		return o.Name()
	}
	name, _ := n.last.Get(id)
	return cmp.Or(name, string(id))
}

// remember covers the origins that came from a snapshot, without an event.
func (n *originNames) remember() {
	for _, o := range n.balancer.Origins() {
		n.last.Add(o.ID, o.Name())
	}
}

// cached returns a function that looks up each name once, for the rows of one response.
func (n *originNames) cached() func(lb.OriginID) string {
	names := make(map[lb.OriginID]string)
	return func(id lb.OriginID) string {
		if _, ok := names[id]; !ok {
			names[id] = n.of(id)
		}
		return names[id]
	}
}

// displayOf converts the result of [lb.Stream.String] to that of [lb.Stream.Short].
func displayOf(stream string) string {
	if parsed, err := lb.ParseStream(stream); err == nil {
		return parsed.Short()
	}
	return stream
}

// firstFew joins the start of a list, so that a message stays short.
func firstFew(items []string) string {
	const few = 5
	if len(items) <= few {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:few], ", "), len(items)-few)
}

var shellWord = regexp.MustCompile(`^[\pL\pN][\pL\pN_.:@/-]*$`)

// argumentFor names exactly this origin in a command that an operator may paste into a shell.
func (n *originNames) argumentFor(o lb.Origin) string {
	name := o.Name()
	if id, _ := n.resolve(name); id != o.ID || len(n.replicasOf(name)) > 1 {
		name = string(ownID(o, n.balancer.Origins()))
	}

	return ShellWord(name)
}

// ShellWord quotes a name for a command that the user may paste.
func ShellWord(name string) string {
	if shellWord.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

func shortNames(streams []lb.Stream) []string {
	names := make([]string, len(streams))
	for i, s := range streams {
		names[i] = s.Short()
	}
	return names
}
