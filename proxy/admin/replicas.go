package admin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/static"
)

// A static origin whose name has several addresses is one origin for each, its replicas. The configured
// id stands for all of them, and ID@ADDRESS for one.

// maxReplayedBody exceeds every body that an origin's routes accept.
const maxReplayedBody = 1 << 20

// replicasOf returns the static origins with a configured id.
func (n *originNames) replicasOf(name string) []lb.OriginStatus {
	return slices.DeleteFunc(n.balancer.Origins(), func(o lb.OriginStatus) bool {
		return !o.Static || static.ConfiguredID(o.Origin) != lb.OriginID(name)
	})
}

// ownID returns an id that names o alone. The first replica has kept the configured id in the state.
func ownID(o lb.Origin, all []lb.OriginStatus) lb.OriginID {
	isSibling := func(other lb.OriginStatus) bool {
		return other.Static && other.ID != o.ID && static.ConfiguredID(other.Origin) == o.ID
	}
	if o.Static && slices.ContainsFunc(all, isSibling) {
		return static.ReplicaID(o.ID, o.IP)
	}
	return o.ID
}

// firstReplica undoes ownID.
func (n *originNames) firstReplica(name string) (id lb.OriginID, found bool) {
	base, ip, found := strings.CutLast(name, "@")
	if !found {
		return "", false
	}
	o, known := n.balancer.Origin(lb.OriginID(base))
	return o.ID, known && o.Static && o.IP == ip
}

// resolveTarget is resolve for the target of a move, which may be any replica.
func (n *originNames) resolveTarget(name string) (lb.OriginID, error) {
	up := slices.DeleteFunc(n.replicasOf(name), func(o lb.OriginStatus) bool { return o.State != lb.Up })
	if len(up) == 0 {
		return n.resolve(name)
	}
	return slices.MinFunc(up, func(a, b lb.OriginStatus) int { return cmp.Compare(a.Streams, b.Streams) }).ID, nil
}

// onReplicas calls do with each replica. The data of the reply is that of the first, with the counts
// and lists of all.
func onReplicas(r *http.Request, replicas []lb.OriginStatus, do func(*http.Request, lb.OriginID) (object, error)) (object, error) {
	ids := make([]string, len(replicas))
	for i, o := range replicas {
		ids[i] = string(ownID(o.Origin, replicas))
	}
	if strings.HasSuffix(r.Pattern, "/plan") { // each plan would send its streams to the other replicas
		return nil, jsonapi.Refuse(http.StatusConflict, fmt.Sprintf("%d origins are named %q; use an id: %s", len(ids), r.PathValue("id"), firstFew(ids)))
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxReplayedBody))
	if err != nil {
		return nil, err
	}
	var all object
	for _, o := range replicas {
		r.Body = io.NopCloser(bytes.NewReader(body))
		reply, err := do(r, o.ID)
		if err != nil {
			return nil, err
		}
		all, err = addReply(all, reply)
		if err != nil {
			return nil, err
		}
	}
	if all == nil {
		return nil, nil
	}
	all["replicas"] = ids
	return jsonapi.WithData(all), nil
}

// addReply adds the data of a reply to all, which is nil at first.
func addReply(all, reply object) (object, error) {
	encoded, err := json.Marshal(reply["data"])
	if err != nil {
		return nil, err
	}
	var data object
	err = json.Unmarshal(encoded, &data)
	if all == nil || err != nil {
		return data, err
	}
	for key, value := range data {
		switch key {
		case "streams", "found", "total", "pending":
			sum, _ := all[key].(float64)
			count, _ := value.(float64)
			all[key] = sum + count
		case "published", "clients":
			list, _ := all[key].([]any)
			if more, _ := value.([]any); len(more) > 0 {
				all[key] = append(list, more...)
			}
		case "problem":
			if all[key] == "" {
				all[key] = value
			}
		}
	}
	return all, nil
}
