package sessions_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// onA returns a table with one session that has had media from the origin a.
func onA(t *testing.T, kind string) (*sessions.Table, *sessions.Entry) {
	t.Helper()
	table := sessions.NewTable(prometheus.NewRegistry())
	e := &sessions.Entry{Request: proxy.Request{Kind: proxy.Kind(kind)}}
	e.SetLease(lb.Lease{Origin: lb.Origin{ID: "a"}}, true)
	e.Count(0, 1)
	if err := table.Add(e); err != nil {
		t.Fatal(err)
	}
	return table, e
}

func TestOnlySessionsThatLoseTheirOriginAreCuts(t *testing.T) {
	stay := func(*sessions.Entry) {}
	leave := func(e *sessions.Entry) { e.SetOrigin(lb.Origin{ID: "b"}) }
	tryTwo := func(e *sessions.Entry) {
		leave(e)
		e.SetLease(lb.Lease{Origin: lb.Origin{ID: "c"}}, true)
	}
	arrive := func(e *sessions.Entry) {
		leave(e)
		e.Count(0, 1)
	}
	pause := func(e *sessions.Entry) {
		leave(e)
		time.Sleep(time.Hour)
	}
	for name, c := range map[string]struct {
		kind    string
		before  func(*sessions.Entry)
		pending int
		cause   error
		want    string
	}{
		"client leaves":          {"flv", stay, 1, nil, ""},
		"cannot move":            {"whep", stay, 1, proxy.ErrMoved, "it cannot follow its stream to another origin"},
		"deadline":               {"flv", stay, 1, proxy.ErrDrained, "the deadline of the drain has passed"},
		"origin lost":            {"flv", stay, 1, proxy.ErrOriginLost, "origin lost"},
		"refused":                {"rtmp", leave, 1, proxy.ErrRefused, "the next origin, b, refused it"},
		"closed without a word":  {"flv", leave, 1, io.EOF, "no media at the next origin, b, which may have refused it"},
		"two origins fail":       {"flv", tryTwo, 1, proxy.ErrUnreachable, "the next origin, c, did not serve it (origin unreachable)"},
		"kicked on the way":      {"flv", leave, 1, proxy.ErrKicked, ""},
		"leaves after the move":  {"flv", arrive, 0, io.ErrClosedPipe, ""},
		"leaves after a pause":   {"rtmp", pause, 0, nil, ""},
		"HLS viewer asks again":  {"hls", stay, 0, proxy.ErrMoved, ""},
		"pull starts again":      {"pull", stay, 1, proxy.ErrMoved, ""},
		"HLS viewer has gone":    {"hls", leave, 0, nil, ""},
		"and its move is undone": {"hls", leave, 0, proxy.ErrOriginLost, ""},
		"HLS viewer is refused":  {"hls", leave, 0, proxy.ErrRefused, "the next origin, b, refused it"},
	} {
		synctest.Test(t, func(t *testing.T) {
			table, e := onA(t, c.kind)
			c.before(e)
			if _, pending := table.Cuts("a", time.Hour); pending != c.pending {
				t.Errorf("%s: %d pending; want %d", name, pending, c.pending)
			}
			table.NoteEnd(e, c.cause)
			cuts, _ := table.Cuts("a", time.Hour)
			reason := ""
			if len(cuts) > 0 {
				reason = cuts[0].Reason
			}
			if reason != c.want {
				t.Errorf("%s: cut for %q; want %q", name, reason, c.want)
			}
		})
	}
}

func TestEncoderThatLeavesDuringAMoveWasNotCut(t *testing.T) {
	table, e := onA(t, "rtmp")
	e.Request.Publish = true
	e.SetOrigin(lb.Origin{ID: "b"})
	table.NoteEnd(e, nil)
	table.NoteEnd(e, proxy.ErrPublisherLost)

	if cuts, _ := table.Cuts("a", time.Hour); len(cuts) > 0 {
		t.Errorf("cuts = %+v; want none", cuts)
	}
}

func TestCutsAreBoundedAndSelectedByOriginAndAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, e := onA(t, "whep")
		for range 10_000 {
			table.NoteEnd(e, proxy.ErrMoved)
		}
		time.Sleep(time.Minute)
		table.NoteEnd(e, proxy.ErrMoved)
		all, _ := table.Cuts("a", time.Hour)
		recent, _ := table.Cuts("a", time.Second)
		other, _ := table.Cuts("b", time.Hour)
		if len(all) != 10_000 || len(recent) != 1 || len(other) != 0 {
			t.Errorf("%d cuts, %d recent ones, %d at another origin; want 10000, 1, 0", len(all), len(recent), len(other))
		}
	})
}

func TestHLSViewerThatPlaysOnWasNotCut(t *testing.T) {
	table, e := onA(t, "hls")
	table.NoteEnd(e, proxy.ErrOriginLost)
	table.Remove(e)

	next := &sessions.Entry{Request: e.Request, Started: time.Now().Add(time.Second)}
	if err := table.Add(next); err != nil {
		t.Fatal(err)
	}
	before, _ := table.Cuts("a", time.Hour)
	next.Count(0, 1)
	after, _ := table.Cuts("a", time.Hour)

	if len(before) != 1 || len(after) != 0 {
		t.Errorf("%d cuts before the next session has media, and %d after; want 1 and 0", len(before), len(after))
	}
}

func TestDrainWaitsForAnHLSViewerThatMayNotFollow(t *testing.T) {
	table, e := onA(t, "hls")
	e.SetOrigin(lb.Origin{ID: "b"})
	e.NoteChangeover(proxy.ChangingOver)
	e.Count(0, 1) // the last playlist
	if cuts, pending := table.Cuts("a", time.Hour); len(cuts) > 0 || pending != 1 {
		t.Errorf("cuts = %+v, and %d pending; want one pending", cuts, pending)
	}

	e.NoteChangeover(proxy.Stranded)
	e.NoteChangeover(proxy.ChangedOver) // it has started again
	table.NoteEnd(e, nil)
	if cuts, pending := table.Cuts("a", time.Hour); len(cuts) != 1 || pending > 0 {
		t.Errorf("cuts = %+v, and %d pending; want one cut", cuts, pending)
	}
}

func TestCutsOutliveAHotRestart(t *testing.T) {
	table, e := onA(t, "whep")
	table.NoteEnd(e, proxy.ErrMoved)

	next := sessions.NewTable(prometheus.NewRegistry())
	next.LoadCuts(table.SaveCuts())
	if cuts, _ := next.Cuts("a", time.Hour); len(cuts) != 1 || cuts[0].Kind != "whep" {
		t.Errorf("cuts = %+v; want the viewer", cuts)
	}
}
