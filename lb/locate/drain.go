package locate

import (
	"context"
	"strings"
	"time"

	"srsx/lb"
)

// drainTable has a row for each drain, by the name of an edge or of its token. The value is the deadline as in
// RFC 3339, or one of the words below. All of these are stored: do not change them.
const (
	drainTable = "edge-drain"

	noDeadline = "never"
	removed    = "removed" // keeps a removed edge from being missed
)

// Tables describes the table of the drains.
func Tables() []lb.Table { return []lb.Table{{Name: drainTable, Expiry: drainExpiry}} }

func drainExpiry(row lb.Item) (at time.Time, dependents []lb.Item) {
	if row.Value != removed {
		return at, nil
	}

	return row.Written().Add(memory), nil
}

// Selects reports whether an operator means an edge by a name: its own, or that of its token.
func Selects(name, edge string) bool { return edge == name || strings.HasPrefix(edge, name+"/") }

// Drains keeps the drains of edges for all peers. The zero value reads none. Its errors are those of [lb.Store.WriteItems].
type Drains struct{ Store lb.Store }

// Of returns the drain of an edge.
func (d Drains) Of(edge string) lb.EdgeDrain {
	if d.Store == nil {
		return lb.EdgeDrain{}
	}

	row, found := d.Store.Tables().Get(drainTable, edge)
	if !found {
		token, _, _ := strings.Cut(edge, "/")
		row, found = d.Store.Tables().Get(drainTable, token)
	}

	deadline, err := time.Parse(time.RFC3339, row.Value)

	return lb.EdgeDrain{IsOn: found, IsOverdue: err == nil && time.Now().After(deadline)}
}

// Start drains the edges that a name selects. A zero deadline means none.
func (d Drains) Start(ctx context.Context, name string, deadline time.Time) error {
	if deadline.IsZero() {
		return d.set(ctx, name, noDeadline)
	}

	return d.set(ctx, name, deadline.UTC().Format(time.RFC3339Nano))
}

// End ends the drains that a name selects.
func (d Drains) End(ctx context.Context, name string) error { return d.set(ctx, name, "") }

// Remove lets all peers forget the edges of a token, as soon as those are silent.
func (d Drains) Remove(ctx context.Context, token string) error { return d.set(ctx, token, removed) }

func (d Drains) set(ctx context.Context, name, value string) error {
	tables := d.Store.Tables()

	var writes []lb.ItemWrite
	for row := range tables.Scan(drainTable, name+"/") {
		writes = append(writes, lb.ItemWrite{Table: drainTable, Key: row.Key, Revision: row.Revision})
	}

	row, _ := tables.Get(drainTable, name)
	if row.Value != value {
		writes = append(writes, lb.ItemWrite{Table: drainTable, Key: name, Value: value, Revision: row.Revision})
	}
	if len(writes) == 0 {
		return d.Store.Commit()
	}

	return d.Store.WriteItems(ctx, writes...)
}

// mark returns a report with the drain of its edge.
func (d Drains) mark(report lb.EdgeReport) lb.EdgeReport {
	report.Drain = d.Of(report.Name)
	if report.Drain.IsOn {
		report.NotReady = lb.EdgeDraining
	}

	return report
}

// DrainOf returns the drain of an edge.
func (l *Locator) DrainOf(edge string) lb.EdgeDrain { return l.config.Drains.Of(edge) }

// OwnDrain returns the drain of this peer. A shutdown counts as one once the other peers know of it. Until then,
// they would send back the viewers that this edge sends away.
func (l *Locator) OwnDrain() lb.EdgeDrain {
	drain := *l.drain.Load()
	if !drain.IsOn {
		drain = l.DrainOf(l.config.Group.Self().Name)
	}

	drain.IsOn = drain.IsOn || l.toldStops.Load() > 0

	return drain
}
