package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/quality"
)

// statusTimeout bounds all requests of srsx status. The slowest is doctor's, which waits for silent peers.
const statusTimeout = 15 * time.Second

// status is the answer of srsx status, and its JSON. A part is nil if it is unknown.
type status struct {
	Level    doctor.Level      `json:"level"` // of the worst problem
	Peers    peerStatus        `json:"peers"`
	Origins  *stateCounts      `json:"origins"`
	Edges    *stateCounts      `json:"edges"`
	Streams  *streamStatus     `json:"streams"`
	Viewers  *viewerStatus     `json:"viewers"`
	Clients  *outcome.Clients  `json:"clients"`
	Room     []lb.Pool         `json:"room"`
	Problems []doctor.Finding  `json:"problems"` // the worst first
	Advice   []doctor.Finding  `json:"advice"`   // on the setup and on past events, which harm no stream now
	Unknown  map[string]string `json:"unknown"`  // the reason, by part

	// EdgeFullness is the mean of the edges that serve viewers and have a limit; 1 is full.
	EdgeFullness *float64 `json:"edge_fullness"`

	isLoneEdge  bool // outside a cluster, so its origins are its upstreams
	fullOrigins int  // of those that take streams
}

type peerStatus struct {
	Total  int      `json:"total"`
	Alive  int      `json:"alive"`
	Leader string   `json:"leader"` // empty: none
	Silent []string `json:"silent"`
	Alone  bool     `json:"alone,omitempty"` // the peer that was asked works alone
}

type stateCounts struct {
	Total  int            `json:"total"`
	States map[string]int `json:"states"`
}

type streamStatus struct {
	Live    int `json:"live"`
	Trouble int `json:"trouble"`
}

type viewerStatus struct {
	Total  int `json:"total"`
	Behind int `json:"behind"`
}

// statusSources are the responses that other commands show in full. Status has no route of its own.
type statusSources struct {
	members  response[struct{ Members []client.Member }]
	leader   response[leaderStatus]
	doctor   response[struct{ Findings []doctor.Finding }]
	origins  response[struct{ Origins []row }]
	edges    response[struct{ Edges []row }]
	health   response[quality.List]
	capacity response[lb.Capacity]
	channels response[struct{ Channels []client.Channel }]
}

type leaderStatus struct {
	Leader, Undecided, Do string
	Alone                 bool
}

type response[T any] struct {
	data T
	err  error
}

func (r *response[T]) get(ctx context.Context, api *client.Client, path string) {
	r.err = api.Get(ctx, path, &r.data)
}

// showStatus fails, as doctor does, if a problem is bad or no peer answers.
func showStatus(ctx context.Context, c call) error {
	sources, err := fetchStatus(ctx, c.api)
	if err != nil {
		return err
	}

	s := sources.summarize()
	err = c.printTextOrData(s.text(c.reportWidth()), s)
	if err == nil && s.Level == doctor.Bad {
		return errors.New("the status is bad")
	}

	return err
}

func fetchStatus(ctx context.Context, api *client.Client) (*statusSources, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, statusTimeout, fmt.Errorf("no answer within %s", statusTimeout))
	defer cancel()

	// One request goes first, so that a wrong address or token fails once.
	var s statusSources
	s.leader.get(ctx, api, "/api/v1/status/leader")
	if hasStatus(s.leader.err, http.StatusNotFound) {
		return nil, errors.New("another service answers; " + checkAddr)
	}
	if s.leader.err != nil {
		return nil, s.leader.err
	}

	var requests sync.WaitGroup
	requests.Go(func() { s.members.get(ctx, api, membersPath) })
	requests.Go(func() { s.doctor.get(ctx, api, doctorPath) })
	requests.Go(func() { s.origins.get(ctx, api, originsPath) })
	requests.Go(func() { s.edges.get(ctx, api, edgeLoadsPath) })
	requests.Go(func() { s.health.get(ctx, api, client.HealthPath) })
	requests.Go(func() { s.capacity.get(ctx, api, capacityPath) })
	requests.Go(func() { s.channels.get(ctx, api, channelsPath) })
	requests.Wait()

	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}

	return &s, s.members.err
}

func (src *statusSources) summarize() *status {
	members := src.members.data.Members
	s := &status{
		Level:      doctor.OK,
		Peers:      src.countPeers(),
		Unknown:    make(map[string]string),
		isLoneEdge: len(members) == 1 && proxy.PeerRole(members[0].Serves).IsEdge() && members[0].Leader,
	}

	isKnown := func(part string, err error) bool {
		if err != nil {
			s.Unknown[part] = err.Error()
		}

		return err == nil
	}

	if isKnown("origins", src.origins.err) {
		s.Origins = countStates(src.origins.data.Origins)
	}
	if isKnown("edges", src.edges.err) {
		s.Edges = countStates(src.edges.data.Edges)
		s.EdgeFullness = meanFullness(src.edges.data.Edges)
	}
	if isKnown("streams", src.health.err) {
		s.Streams, s.Viewers = countStreams(src.health.data)
	}
	if isKnown("clients", src.health.err) {
		s.Clients = src.health.data.Clients
	}
	if isKnown("room", src.capacity.err) {
		s.Room = src.capacity.data.Pools
		s.fullOrigins = countFull(src.capacity.data.Origins)
	}

	s.Problems, s.Advice = src.findProblems(s)
	if len(s.Problems) > 0 {
		s.Level = s.Problems[0].Level
	}

	return s
}

// countPeers leaves out the edges with a token, and the peers that have left on purpose.
func (src *statusSources) countPeers() peerStatus {
	peers := peerStatus{Leader: src.leader.data.Leader, Silent: []string{}, Alone: src.leader.data.Alone}
	if src.leader.data.Undecided != "" { // the peer may still remember the last one
		peers.Leader = ""
	}

	for _, m := range src.members.data.Members {
		if m.State == "left" || m.Role == "outside" {
			continue
		}

		peers.Total++
		if m.State == "alive" && !slices.Contains(src.health.data.Silent, m.Name) {
			peers.Alive++
		} else {
			peers.Silent = append(peers.Silent, m.Name)
		}
	}

	return peers
}

func countStates(rows []row) *stateCounts {
	counts := &stateCounts{Total: len(rows), States: make(map[string]int)}
	for _, r := range rows {
		counts.States[r.text("state")]++
	}

	return counts
}

func countFull(origins []lb.OriginLoad) (count int) {
	for _, o := range origins {
		if o.Full {
			count++
		}
	}

	return count
}

func meanFullness(edges []row) *float64 {
	var sum, count float64
	for _, e := range edges {
		switch {
		case e["state"] == lb.EdgeFull: // what it has left is too little for a viewer
			sum += max(e.float("fullness"), 1)
			count++
		case e["state"] == lb.EdgeUp && e.text("tightest") != "":
			sum += e.float("fullness")
			count++
		}
	}

	if count == 0 {
		return nil
	}

	return new(sum / count)
}

func countStreams(health quality.List) (*streamStatus, *viewerStatus) {
	streams := streamStatus{Live: health.Total}
	var viewers viewerStatus
	for _, s := range health.Streams {
		viewers.Total += s.Viewers
		viewers.Behind += s.Behind
		if s.Trouble {
			streams.Trouble++
		}
	}

	return &streams, &viewers
}
