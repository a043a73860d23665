package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
)

// capacityAPI says how full the origins are, and evens them out.
type capacityAPI struct {
	loads lb.Loads
	names *originNames
}

func (a *capacityAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/capacity", do: a.get, id: "getCapacity", data: lb.Capacity{}},
		{route: "GET /api/v1/rebalance/plan", do: a.planRebalance, id: "planRebalance", query: "max_moves:integer", data: lb.RebalancePlan{}},
		{route: "POST /api/v1/rebalance", do: withBody(a.startRebalance), id: "startRebalance", body: rebalanceRequest{}, data: lb.RebalancePlan{}},
		{route: "GET /api/v1/rebalance", do: a.getRebalance, id: "getRebalance", data: lb.Rebalance{}},
		{route: "DELETE /api/v1/rebalance", do: a.cancelRebalance, id: "cancelRebalance", data: lb.Rebalance{}},
	}
}

func (a *capacityAPI) get(r *http.Request) (object, error) {
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	capacity, err := a.loads.Capacity(ctx)
	if err != nil {
		return nil, fmt.Errorf("capacity: %w", err)
	}
	return jsonapi.WithData(capacity), nil
}

func (a *capacityAPI) planRebalance(r *http.Request) (object, error) {
	maxMoves, err := jsonapi.IntParam(r, "max_moves", 0)
	if err != nil {
		return nil, err
	}
	return a.answerPlan(r, a.loads.PlanRebalance, maxMoves)
}

func (a *capacityAPI) startRebalance(r *http.Request, body rebalanceRequest) (object, error) {
	return a.answerPlan(r, a.loads.StartRebalance, body.MaxMoves)
}

func (a *capacityAPI) answerPlan(r *http.Request, plan func(context.Context, int) (lb.RebalancePlan, error), maxMoves int) (object, error) {
	if maxMoves < 0 || maxMoves > lb.MaxMoves {
		return nil, jsonapi.BadField("max_moves", fmt.Sprintf("is not a number from 0 to %d", lb.MaxMoves))
	}
	ctx, cancel := context.WithTimeout(r.Context(), planTimeout)
	defer cancel()
	planned, err := plan(ctx, maxMoves)
	if err != nil {
		return nil, fmt.Errorf("rebalance: %w", err)
	}
	jsonapi.AuditDetail(r, "moves", len(planned.Moves))
	a.addNames(planned.Moves)
	if len(planned.Moves) > 0 {
		planned.Caveat = planCaveat
	}
	return jsonapi.WithData(planned), nil
}

func (a *capacityAPI) getRebalance(r *http.Request) (object, error) {
	return a.answerProgress(r, a.loads.Rebalance)
}

func (a *capacityAPI) cancelRebalance(r *http.Request) (object, error) {
	return a.answerProgress(r, a.loads.CancelRebalance)
}

func (a *capacityAPI) answerProgress(r *http.Request, ask func(context.Context) (lb.Rebalance, error)) (object, error) {
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	progress, err := ask(ctx)
	if err != nil {
		return nil, fmt.Errorf("rebalance: %w", err)
	}
	a.addNames(progress.Skips)
	return jsonapi.WithData(progress), nil
}

func (a *capacityAPI) addNames(moves []lb.PlannedMove) {
	nameOf := a.names.cached()
	for i := range moves {
		m := &moves[i]
		stream, _ := lb.ParseStream(m.Stream) // the leader has written it
		m.Display = stream.Short()
		m.FromName = nameOf(m.From)
		m.ToName = nameOf(m.To)
	}
}

// NewPoolCollector returns the metrics of the pools. A figure that is unknown has no series, so that an
// autoscaler does not take it for an empty pool.
func NewPoolCollector(loads lb.Loads) prometheus.Collector {
	pool := []string{"pool"}
	fullness := prometheus.NewDesc("srsx_pool_fullness", "Used share of the pool's tightest resource; 1 is full.", pool, nil)
	canLose := prometheus.NewDesc("srsx_pool_can_lose_origin", "1 if the pool could carry its streams without any one origin, else 0.", pool, nil)
	oneIf := map[bool]float64{true: 1}
	return prometheus.CollectorFunc(func(metrics chan<- prometheus.Metric) {
		for _, p := range loads.Pools() {
			name := strings.ToValidUTF8(p.Name, "?")
			if p.Tightest != "" {
				metrics <- prometheus.MustNewConstMetric(fullness, prometheus.GaugeValue, p.Fullness, name)
			}
			metrics <- prometheus.MustNewConstMetric(canLose, prometheus.GaugeValue, oneIf[p.CanLoseOrigin], name)
		}
	})
}
