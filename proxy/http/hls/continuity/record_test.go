package continuity_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/test/kit/grouptest"
)

// fleet has the records. Its peers cannot ask each other, as if all others were dead.
type fleet struct {
	lb.Store

	t        rapid.TB
	events   chan lb.Event
	writes   atomic.Int32
	isOver   atomic.Bool
	isCutOff atomic.Bool
	left     map[lb.OriginID]string
}

func withFleet(t rapid.TB, test func(*fleet)) {
	store := shared.New(shared.Config{})
	log := local.New(local.Config{Peer: "p", Store: store})
	defer func() { _ = log.Close() }()

	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	f := &fleet{Store: store, t: t, events: make(chan lb.Event), left: make(map[lb.OriginID]string)}
	recorder := &continuity.Recorder{Store: f, Placements: f, Leads: func() bool { return true }}
	go jobs.Run(ctx, recorder.Jobs()...)

	test(f)
}

func (f *fleet) Events() (events <-chan lb.Event, cancel func()) { return f.events, func() {} }

func (f *fleet) Lookup(lb.Stream) (lb.Placement, lb.Origin, bool) {
	return lb.Placement{}, lb.Origin{}, !f.isOver.Load()
}

func (f *fleet) WriteItems(ctx context.Context, writes ...lb.ItemWrite) error {
	if f.isCutOff.Load() {
		return lb.ErrUndecided
	}

	f.writes.Add(1)

	return f.Store.WriteItems(ctx, writes...)
}

func named(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

func (f *fleet) move(kind lb.EventKind, stream string, from, to lb.OriginID) {
	f.events <- lb.Event{Kind: kind, Stream: named(stream), From: from, Origin: to, At: time.Now()}
	synctest.Wait()
}

// peer returns a new peer with a viewer of a playlist that the master of cam lists.
func (f *fleet) peer(stream, name string) *peer {
	p := &peer{t: f.t, left: f.left}
	p.Tracker = continuity.New(continuity.Config{
		Hold: 30 * time.Second, IsUp: func(origin fingerprint.Full) bool { return origin != p.dead },
		Group: grouptest.With("p", nil), Records: f,
	})
	p.request = continuity.Request{Stream: named(stream), Master: named("cam"), Playlist: stream + name, HasEncoder: true, Published: true}

	return p
}

// requireEnd checks the numbers of a playlist's last segment.
func (p *peer) requireEnd(origin fingerprint.Full, text string, sequence, discontinuity int) {
	p.t.Helper()

	got := p.get(origin, text)
	all := m3u8.Parse(got).Segments
	if len(all) == 0 || all[len(all)-1].Sequence != sequence || all[len(all)-1].Discontinuity != discontinuity {
		p.t.Errorf("got\n%s\nwant an end at segment %d and discontinuity %d", got, sequence, discontinuity)
	}
}

func (p *peer) requireStart(origin fingerprint.Full, text, want string) {
	p.t.Helper()

	if got := outline(p.get(origin, text)); !strings.HasPrefix(got, want) {
		p.t.Errorf("playlist = %q; want %q at its start", got, want)
	}
}

func runWithFleet(t *testing.T, tests map[string]func(*fleet)) {
	t.Helper()

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { withFleet(t, test) })
		})
	}
}

// withReturn adds the origin's mark for an encoder that has returned with a segment.
func withReturn(text, segment string) string {
	return strings.Replace(text, "#EXTINF:2,\n"+segment+".ts", "#EXT-X-DISCONTINUITY\n#EXTINF:2,\n"+segment+".ts", 1)
}

func TestRenditionsStayInStep(t *testing.T) {
	c := fingerprint.Full{'c'}
	moved := func(f *fleet, stream string) *peer {
		p := f.peer(stream, "/video")
		p.get(a, playlist("a", 7, 10))
		f.move(lb.StreamReplaced, stream, "a", "b")
		p.requireEnd(b, playlist("b", 0, 1), 10, 1)

		return p
	}
	returned := func(f *fleet) *peer { // the encoder of a moved stream, at the segment 18
		p := moved(f, "hi")
		for next := 2; next <= 11; next++ {
			time.Sleep(2 * time.Second)
			p.get(b, withReturn(playlist("b", max(next-6, 0), next), "b8"))
		}
		p.requireEnd(b, withReturn(playlist("b", 5, 11), "b8"), 20, 2)

		return p
	}

	runWithFleet(t, map[string]func(*fleet){
		"a language that no viewer has watched": func(f *fleet) {
			moved(f, "cam")
			time.Sleep(time.Minute)
			f.peer("cam", "/french").requireEnd(b, playlist("f", 28, 31), 40, 1)
		},
		"a language that was watched long before": func(f *fleet) {
			french := f.peer("cam", "/french")
			french.get(a, playlist("f", 1, 4))
			time.Sleep(12 * time.Second)
			moved(f, "cam").requireEnd(c, playlist("c", 0, 1), 11, 2)
			french.requireEnd(c, playlist("f", 0, 2), 12, 2)
		},
		"a language that was left between two moves": func(f *fleet) {
			video := moved(f, "cam")
			french := f.peer("cam", "/french")
			french.get(b, playlist("f", 0, 1))
			video.get(b, playlist("b", 0, 2))

			french.Leave(french.request, b).End() // its last viewer still has a session
			video.requireEnd(a, playlist("x", 0, 1), 12, 2)
			time.Sleep(22 * time.Second)
			french.requireEnd(a, playlist("f", 9, 12), 23, 2)
		},
		"a stream that the origin transcodes": func(f *fleet) {
			moved(f, "hi")
			low := f.peer("lo", "")
			low.request.HasEncoder = false
			low.require(b, playlist("l", 0, 2), "10 | l0 l1")
		},
		"a watched stream that stays": func(f *fleet) {
			low := f.peer("lo", "")
			low.get(c, playlist("l", 7, 10))
			moved(f, "hi")
			low.require(c, playlist("l", 7, 10), "7 l7 l8 l9")
			low.require(c, playlist("l", 8, 11), "8 l8 l9 | l10")
			low.requireEnd(c, playlist("l", 11, 14), 13, 1)
			f.peer("lo", "").requireEnd(c, playlist("l", 12, 15), 14, 1)
		},
		"a stream whose opening mark has slid out since": func(f *fleet) {
			low := f.peer("lo", "")
			low.get(b, playlist("l", 0, 3))
			time.Sleep(14 * time.Second)
			moved(f, "hi").requireEnd(c, playlist("c", 0, 1), 11, 2)
			low.requireEnd(b, playlist("l", 8, 13), 12, 2)
		},
		"an unwatched stream that stays": func(f *fleet) {
			moved(f, "hi").get(c, playlist("c", 0, 1))
			time.Sleep(time.Minute)
			f.peer("lo", "").requireEnd(b, playlist("l", 39, 42), 41, 2)
		},
		"an unwatched stream whose encoder has returned since": func(f *fleet) {
			returned(f)
			f.peer("lo", "").requireEnd(c, withReturn(playlist("l", 15, 21), "l18"), 20, 2)
		},
		"the same beside a watched one with other numbers": func(f *fleet) {
			high := returned(f)
			high.request = f.peer("lo", "").request
			high.requireEnd(c, withReturn(playlist("l", 45, 51), "l48"), 21, 2)
		},
		"an unwatched stream that moves alone": func(f *fleet) {
			high := f.peer("hi", "")
			f.left["a"] = playlist("l", 90, 100)
			f.move(lb.StreamPromoted, "lo", "a", "b")
			high.get(c, playlist("h", 97, 100))

			high.request = f.peer("lo", "").request
			high.requireEnd(b, playlist("l", 0, 1), 99, 0)
		},
		"an unwatched stream beside one that has started again": func(f *fleet) {
			high := f.peer("hi", "")
			f.move(lb.StreamReplaced, "hi", "a", "b")
			time.Sleep(time.Minute)
			high.get(b, playlist("h", 27, 30))

			high.request = f.peer("lo", "").request
			high.requireEnd(c, playlist("l", 500, 503), 29, 0)
		},
	})
}

// The stream hi changes origins after the segment 9, and lo stays. Three segments later, a viewer opens lo.
func TestMarkOfARenditionThatStaysAllowsForLostMedia(t *testing.T) {
	opens := func(isPlanned bool, next int, want string) func(*fleet) {
		return func(f *fleet) {
			high := f.peer("hi", "")
			high.get(a, playlist("a", 7, 10))
			if isPlanned {
				high.Leave(high.request, a).End()
			}

			high.requireEnd(b, playlist("b", 0, 1), 10, 1)
			time.Sleep(5 * time.Second)

			f.peer("lo", "").requireStart(fingerprint.Full{'c'}, playlist("l", 8, next), want)
		}
	}

	runWithFleet(t, map[string]func(*fleet){
		"a planned move loses nothing":           opens(true, 15, "8 l8 l9 | l10"),
		"a failure loses two segments":           opens(false, 16, "8 l8 l9 l10 l11 | l12"),
		"a failure whose loss is not listed yet": opens(false, 14, "8 l8 l9 l10 | l11"),
	})
}

func TestNumbersOutliveThePeerOfAllViewers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			withFleet(t, func(f *fleet) {
				p := f.peer("cam", "")
				next := rapid.IntRange(3, 5000).Draw(t, "first")
				for _, seconds := range rapid.SliceOfN(rapid.IntRange(1, 6), 1, 60).Draw(t, "durations") {
					time.Sleep(time.Duration(seconds-1) * time.Second)
					next++
					p.get(a, strings.ReplaceAll(playlist("a", next-3, next), "INF:2", fmt.Sprint("INF:", seconds)))
				}

				time.Sleep(3 * time.Second)
				survivor := f.peer("cam", "")
				survivor.get(b, "")
				if !survivor.Expects(survivor.request, b) {
					t.Error("the viewer gets 404 until the first segment")
				}

				got := survivor.get(b, playlist("b", 0, 1))
				if m3u8.Parse(got).First < next {
					t.Errorf("after segment %d came\n%s", next-1, got)
				}

				f.peer("cam", "").require(b, playlist("b", 0, 1), outline(got))
			})
		})
	})
}

func TestRecordCostsLittle(t *testing.T) {
	runWithFleet(t, map[string]func(*fleet){
		"no write for a segment, and no row after the show": func(f *fleet) {
			p := f.peer("cam", "")
			for _, origin := range []fingerprint.Full{a, b} {
				for next := 1; next < 500; next++ {
					time.Sleep(time.Second)
					p.get(origin, playlist("s", max(next-5, 0), next))
				}
			}

			if n := f.writes.Load(); n != 2 {
				f.t.Errorf("%d writes; want one for each origin", n)
			}

			f.isOver.Store(true)
			time.Sleep(2 * time.Minute)
			f.peer("cam", "").require(a, playlist("a", 1, 3), "1 a1 a2")
		},
		"no need for the log": func(f *fleet) {
			f.isCutOff.Store(true)
			p := f.peer("cam", "")
			p.get(a, playlist("a", 7, 10))
			p.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")

			f.isCutOff.Store(false)
			time.Sleep(2 * time.Second)
			p.get(b, playlist("b", 0, 2))
			f.peer("cam", "").requireEnd(b, playlist("b", 0, 3), 12, 1)
		},
	})
}

func TestWindowOutlivesADrain(t *testing.T) {
	drained := func(f *fleet) *peer {
		p := f.peer("cam", "")
		p.get(a, playlist("a", 0, 100))
		f.move(lb.StreamPromoted, "cam", "a", "b")
		p.Leave(p.request, a).End()
		p.requireStart(b, playlist("b", 0, 2), "0 | a0 a1")

		return p
	}

	runWithFleet(t, map[string]func(*fleet){
		"for a new audience, while the origin restarts": func(f *fleet) {
			p := drained(f)
			p.dead = a
			p.request.Audience = "another"
			p.requireStart(b, playlist("b", 0, 3), "0 | a0 a1")

			if server, isIntact := p.Keeper(named("cam"), nil, a); server != "a" || !isIntact {
				f.t.Errorf("Keeper = %q, %t; want the restarted origin", server, isIntact)
			}
		},
		"at a new peer, with the viewer's own token": func(f *fleet) {
			drained(f)
			f.left["a"] = strings.ReplaceAll(playlist("a", 0, 102), ".ts", ".ts?own")

			p := f.peer("cam", "")
			p.requireStart(b, playlist("b", 0, 3), "0 | a0.ts?own")
			p.requireEnd(b, playlist("b", 0, 3), 102, 2)

			delete(f.left, "a")
			p.request.Audience = "refused there"
			p.require(b, playlist("b", 0, 3), "100 | b0 b1 b2")
		},
		"twice, without viewers": func(f *fleet) {
			f.left["a"] = playlist("a", 0, 5)
			f.left["c"] = playlist("c", 0, 4)
			f.move(lb.StreamPromoted, "cam", "a", "c")
			f.move(lb.StreamPromoted, "cam", "c", "b")
			time.Sleep(6 * time.Second)
			f.peer("cam", "").require(b, playlist("b", 0, 3), "0 | a0 a1 a2 | c0 c1 | b0 b1 b2")
		},
		"and the way back, if the names have the time": func(f *fleet) {
			const dated = "1800000000000"

			p := f.peer("cam", "")
			p.get(a, playlist(dated, 0, 100))
			p.Leave(p.request, a).End()
			p.get(b, playlist("b", 0, 2))
			if _, isIntact := p.Keeper(named("cam"), []lb.Copy{{Origin: "a"}}, a); !isIntact {
				f.t.Error("the files are given up when the move back begins")
			}

			p.Leave(p.request, b).End()
			p.requireStart(fingerprint.Full{'a', 2}, playlist("x", 0, 1), "0 | "+dated)
		},
		"but not that of an earlier show": func(f *fleet) {
			drained(f)
			f.left["a"] = playlist("a", 0, 102)

			p := f.peer("cam", "")
			p.request.Show = "s.2"
			p.require(b, playlist("b", 0, 1), "100 | b0")
		},
		"but not the loss of its files": func(f *fleet) {
			p := drained(f)
			p.DueCheck(p.request).Report(false, false)
			p.requireStart(b, playlist("b", 0, 3), "0 | a0")

			time.Sleep(3 * time.Second)
			p.DueCheck(p.request).Report(false, true)
			p.require(b, playlist("b", 0, 4), "100 | b0 b1 b2 b3")
		},
		"but not an origin that writes over them": func(f *fleet) {
			p := drained(f)
			p.require(fingerprint.Full{'a', 2}, playlist("a", 0, 1), "100 | b0 b1 | a0")

			if _, isIntact := p.Keeper(named("cam"), nil, a); isIntact {
				f.t.Error("an old link leads to the new media")
			}
		},
	})
}

// A player that changes renditions has nothing to show while it waits.
func TestFirstViewerDoesNotWaitForAPlaylistThatHasGrownSinceTheMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withFleet(t, func(f *fleet) {
			f.move(lb.StreamReplaced, "cam", "a", "b")
			time.Sleep(time.Minute)
			f.move(lb.StreamReplaced, "cam", "b", "a")
			time.Sleep(7 * time.Second)

			f.peer("cam", "/stale").require(a, playlist("a", 0, 9), "")
			f.peer("cam", "").requireStart(a, playlist("a", 0, 3), "0 ")
		})
	})
}

func TestNumbersOutliveAPeerThatEndsJustAfterAMove(t *testing.T) {
	for _, last := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				dead := f.peer("cam", "")
				dead.get(a, playlist("a", 7, 10))
				f.move(lb.StreamReplaced, "cam", "a", "b")
				for n := range last {
					dead.requireEnd(b, playlist("b", 0, n+1), 10+n, 1)
					time.Sleep(2 * time.Second)
				}

				got := f.peer("cam", "").get(fingerprint.Full{'c'}, playlist("c", 0, 1))
				if m3u8.Parse(got).First < 10+last {
					t.Errorf("after segment %d, the next peer lists\n%s", 9+last, got)
				}
			})
		})
	}
}

func TestFirstViewerGetsNothingOfAnEarlierVisit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withFleet(t, func(f *fleet) {
			f.move(lb.StreamPromoted, "cam", "a", "b")
			time.Sleep(time.Minute)
			f.move(lb.StreamReplaced, "cam", "b", "a")

			p := f.peer("cam", "")
			p.require(a, playlist("a", 0, 9), "")
			p.require(a, playlist("a", 0, 9)+"#EXT-X-DISCONTINUITY\n#EXTINF:2,\na9.ts\n", "9 | a9")
		})
	})
}
