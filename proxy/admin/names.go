package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"srsx/lb"
)

// resolveOrigin returns the id of the origin with this id or, failing that, this device id. It
// refuses a device id that several origins share. An unknown name is returned as it is, because
// the leader may know more origins than this peer.
func (s *Server) resolveOrigin(name string) (lb.OriginID, error) {
	id := lb.OriginID(name)
	if name == "" || s.knows(id) {
		return id, nil
	}
	var matches []string
	for _, o := range s.config.Balancer.Origins() {
		if o.DeviceID == name {
			id = o.ID
			matches = append(matches, fmt.Sprintf("%s (%s, %s)", o.ID, o.IP, o.State))
		}
	}
	if len(matches) > 1 {
		return "", refuse(http.StatusConflict, fmt.Sprintf("%d origins are named %q; use an id: %s", len(matches), name, firstFew(matches)))
	}
	return id, nil
}

// onOrigin calls do with the origin that the path names.
func (s *Server) onOrigin(do func(*http.Request, lb.OriginID) (object, error)) action {
	return func(r *http.Request) (object, error) {
		id, err := s.resolveOrigin(r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		return do(r, id)
	}
}

// nameOf returns an origin's name. A removed origin keeps its last known name, for events.
func (s *Server) nameOf(id lb.OriginID) string {
	if o, ok := s.config.Balancer.Origin(id); ok {
		s.lastNames.Add(id, o.Name())
		return o.Name()
	}
	name, _ := s.lastNames.Get(id)
	return cmp.Or(name, string(id))
}

// rememberNames covers the origins that came from a snapshot, without an event.
func (s *Server) rememberNames() {
	for _, o := range s.config.Balancer.Origins() {
		s.lastNames.Add(o.ID, o.Name())
	}
}

// cachedNames returns nameOf with a cache, for the rows of one response.
func (s *Server) cachedNames() func(lb.OriginID) string {
	names := make(map[lb.OriginID]string)
	return func(id lb.OriginID) string {
		if _, ok := names[id]; !ok {
			names[id] = s.nameOf(id)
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
