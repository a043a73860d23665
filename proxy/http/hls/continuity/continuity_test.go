package continuity_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"srsx/lb"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/test/kit/grouptest"
	"srsx/test/kit/proxytest"
)

var a, b = fingerprint.Full{'a'}, fingerprint.Full{'b'}

const head = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n"

// playlist lists the segments from first up to next, as SRS does.
func playlist(name string, first, next int) string {
	text := fmt.Appendf(nil, head+"#EXT-X-MEDIA-SEQUENCE:%d\n", first)
	for n := first; n < next; n++ {
		if n == 0 {
			text = append(text, "#EXT-X-DISCONTINUITY\n"...)
		}
		text = fmt.Appendf(text, "#EXTINF:2,\n%s%d.ts\n", name, n)
	}
	return string(text)
}

type peer struct {
	*continuity.Tracker

	t        rapid.TB
	request  continuity.Request
	dead     fingerprint.Full
	alsoDead fingerprint.Full
	left     map[lb.OriginID]string // the playlists of origins that the stream has left
	kept     []string               // the URIs in its store
}

// Has implements [continuity.Store].
func (p *peer) Has(_ continuity.Request, _ fingerprint.Full, _ int, uri string) bool {
	return slices.Contains(p.kept, uri)
}

// cluster returns peers that ask each other.
func cluster(t rapid.TB, n int) []*peer {
	peers := make([]*peer, n)
	answers := make(map[string]grouptest.Peer)
	for i := range peers {
		g := grouptest.With(strconv.Itoa(i), answers)
		answers[strconv.Itoa(i)] = g.Answer

		p := &peer{t: t, request: continuity.Request{Playlist: "cam", Audience: "all"}}
		p.Tracker, peers[i] = continuity.New(continuity.Config{
			Hold: 30 * time.Second, IsUp: func(origin fingerprint.Full) bool { return origin != p.dead && origin != p.alsoDead },
			Group: g, Store: p,
		}), p
	}
	return peers
}

// get returns what a viewer gets a second later if an origin answers a text; empty: 404.
func (p *peer) get(origin fingerprint.Full, text string) string {
	time.Sleep(time.Second) // of the bubble
	p.request.Sent = time.Now()
	if text == "" {
		return joined(p.Missing(context.Background(), p.request, origin))
	}

	read := func(server lb.OriginID) (fingerprint.Full, string) {
		return fingerprint.Full{server[0]}, p.left[server]
	}
	sections, isEarly := p.Continue(context.Background(), p.request, continuity.Response{Server: lb.OriginID(origin[:1]), Origin: origin, Text: []byte(text)}, read)
	if isEarly {
		return ""
	}

	return cmp.Or(joined(sections), text)
}

func joined(sections []link.Section) string {
	var text []byte
	for _, s := range sections {
		text = append(text, s.Text...)
	}
	return string(text)
}

// outline is the media sequence and the names of a playlist, with a bar for each discontinuity, and "gap"
// before a segment that players must not load.
func outline(text string) string {
	var words []string
	for line := range strings.FieldsSeq(strings.ReplaceAll(text, "#EXT-X-DISCONTINUITY\n", "|\n")) {
		line = strings.TrimPrefix(line, "#EXT-X-MEDIA-SEQUENCE:")
		if line == "#EXT-X-GAP" {
			words = append(words, "gap")
		} else if line[0] != '#' {
			words = append(words, strings.TrimSuffix(line, ".ts"))
		}
	}
	return strings.Join(words, " ")
}

func (p *peer) require(origin fingerprint.Full, text, want string, lines ...string) {
	p.t.Helper()
	got := p.get(origin, text)
	if outline(got) != want || slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(got, line) }) {
		p.t.Errorf("got\n%s\nwant %q with %q", got, want, lines)
	}
}

func TestNextShowStartsWholeAndWithTheOriginsNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, seen := range []int{3, 5} {
			p := cluster(t, 1)[0]
			p.request.Show = "s.1"
			p.get(a, playlist("a", 0, seen))

			p.request.Show = "s.2"
			p.require(a, playlist("a", 6, 12), "6 | a6 a7 a8 a9 a10 a11")
		}
	})
}

func TestTokenForOneAddressReachesNoOtherViewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := cluster(t, 1)[0]
		getAs := func(client string, origin fingerprint.Full, text string) string {
			p.request.Client = netip.MustParseAddr(client)
			return p.get(origin, strings.ReplaceAll(text, ".ts", ".ts?pass="+client))
		}

		for _, step := range []struct {
			origin fingerprint.Full
			text   string
		}{{a, playlist("a", 5, 10)}, {b, ""}, {b, playlist("b", 0, 1)}} {
			for _, client := range []string{"192.0.2.1", "192.0.2.2"} {
				got := getAs(client, step.origin, step.text)
				if !strings.Contains(got, "a9.ts") || strings.Count(got, "pass="+client) != strings.Count(got, ".ts") {
					t.Errorf("%s got\n%s\nwant a9.ts, and only its own token", client, got)
				}
			}

			if got := getAs("192.0.2.3", b, ""); got != "" {
				t.Errorf("a viewer that no origin has answered got\n%s", got)
			}
		}
	})
}

func TestPlaylistGoesOn(t *testing.T) {
	for name, steps := range map[string]func(*peer){
		"a later visit at another origin": func(p *peer) {
			time.Sleep(40 * time.Second)
			p.require(b, playlist("b", 0, 1), "35 | b0") // a dead peer may have served 20 more
		},
		"there and back": func(p *peer) {
			p.require(b, "", "7 a7 a8 a9")
			p.require(b, head, "7 a7 a8 a9")
			p.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")
			p.require(b, playlist("b", 0, 3), "10 | b0 b1 b2")
			p.require(b, playlist("b", 1, 4), "11 b1 b2 b3", "DISCONTINUITY-SEQUENCE:1\n")
			p.require(a, playlist("a", 8, 11), "11 b1 b2 b3")
			p.require(a, playlist("a", 9, 12), "11 b1 b2 b3")
			p.require(a, playlist("a", 10, 12)+"#EXT-X-DISCONTINUITY\n#EXTINF:2,\na12.ts\n", "12 b2 b3 | a12", "DISCONTINUITY-SEQUENCE:1\n")
		},
		"back at an origin that has had the stream all the time": func(p *peer) {
			p.Leave(p.request, a).End()
			p.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")

			p.require(a, playlist("a", 8, 11), "8 a8 a9 | b0")
			p.require(a, playlist("a", 9, 12), "9 a9 | b0 | a11")
		},
		"back at an origin that has failed, after what it has written since": func(p *peer) {
			p.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")

			p.require(a, playlist("a", 9, 12), "8 a8 a9 | b0")
			p.require(a, playlist("a", 10, 12)+"#EXT-X-DISCONTINUITY\n#EXTINF:2,\na12.ts\n", "9 a9 | b0 | a12")
		},
		"at a copy that has been writing all along": func(p *peer) {
			p.dead = a
			time.Sleep(3 * time.Second) // of the bubble
			p.require(b, playlist("b", 20, 50), "10 | b48 b49")
		},
		"to the end of a handoff, for each audience with the same URIs": func(p *peer) {
			first := p.request
			p.request.Audience = "token"
			p.get(a, playlist("t", 7, 10))
			p.request.Audience = "another"
			p.get(a, playlist("a", 7, 10))
			departure := p.Leave(first, a)
			p.require(b, playlist("b", 0, 1), "7 a7 a8 a9")
			p.Extend(context.Background(), first, a, playlist("a", 8, 11), 10, 2*time.Second)
			departure.End()
			p.dead = a
			p.require(b, playlist("b", 0, 1), "9 a9 a10 | b0")
			p.request.Audience = "token"
			p.require(b, playlist("b", 0, 1), "11 | b0")
		},
		"with the segment that a handoff has found": func(p *peer) {
			departure := p.Leave(p.request, a)
			departure.Arrival = continuity.Arrival{Origin: b, Sequence: 1, Duration: time.Second / 2}
			departure.End()
			p.require(b, playlist("b", 0, 1), "7 a7 a8 a9")
			p.require(b, playlist("b", 0, 2), "7 a7 a8 a9 | b1", "#EXTINF:0.500,\nb1.ts")
			p.require(b, playlist("b", 0, 3), "8 a8 a9 | b1 b2", "#EXTINF:0.500,\nb1.ts\n#EXTINF:2,\n")
		},
		"after what a stopover has left": func(p *peer) {
			departure := p.Leave(p.request, a)
			departure.End()
			departure.NoteStopover(b, playlist("b", 0, 1))

			p.require(b, playlist("b", 0, 2), "7 a7 a8 a9")
			p.require(b, playlist("b", 0, 2)+"#EXT-X-DISCONTINUITY\n#EXTINF:2,\nb2.ts\n", "8 a8 a9 | b2")
		},
		"at a stopover that has forgotten the stream": func(p *peer) {
			departure := p.Leave(p.request, a)
			departure.End()
			departure.NoteStopover(b, playlist("b", 0, 1))

			p.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")
		},
		"after a handoff, for a new audience": func(p *peer) {
			time.AfterFunc(10*time.Second, p.Leave(p.request, a).End)
			p.request.Audience = "another"
			p.require(b, playlist("b", 0, 1), "10 | b0")
		},
		"under new names from 0, at the same origin": func(p *peer) { p.require(a, playlist("x", 0, 10), "10 | x9") },
		"under new names from 0, at a former origin": func(p *peer) {
			p.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")
			p.require(fingerprint.Full{'c'}, playlist("c", 0, 1), "9 a9 | b0 | c0")
			p.dead = b
			p.require(fingerprint.Full{'b', 2}, playlist("x", 0, 1), "11 | c0 | x0")
		},
		"while the stream is published": func(p *peer) {
			p.request.Published = true
			p.require(a, "", "7 a7 a8 a9")
			p.request.Published = false
			p.require(a, "", "")
		},
		"in the next process, before the next origin has a playlist": func(p *peer) {
			next := cluster(p.t, 1)[0]
			next.Load(p.Save())
			next.require(b, "", "7 a7 a8 a9")
			next.require(b, playlist("b", 0, 1), "8 a8 a9 | b0")
		},
		"to higher numbers": func(p *peer) { p.require(b, playlist("b", 500, 501), "8 a8 a9 | b500") },
		"from a dead origin": func(p *peer) {
			p.dead = a
			p.require(b, playlist("b", 0, 1), "10 | b0")
		},
		"at the same origin": func(p *peer) { p.require(a, playlist("a", 0, 1), "10 | a0") },
		"at an origin that has restarted with its files": func(p *peer) {
			again := fingerprint.Full{'a', 2}
			p.dead = a
			p.require(again, playlist("a", 7, 10), "7 a7 a8 a9")
			p.require(again, playlist("a", 0, 1), "10 | a0")
		},
		"behind a cache that lags": func(p *peer) {
			p.require(a, playlist("a", 6, 9), "6 a6 a7 a8")
			p.require(a, playlist("a", 8, 11), "8 a8 a9 a10")
		},
		"but not when it has ended": func(p *peer) { p.require(a, "", "") },
		"but not for ever": func(p *peer) {
			time.Sleep(30 * time.Second) // of the bubble
			p.require(b, "", "")
		},
		"without the segments of another token": func(p *peer) {
			p.request.Audience = "another"
			p.require(b, "", "")
			p.require(b, playlist("b", 0, 1), "10 | b0")
		},
		"in the next process": func(p *peer) {
			p.get(b, playlist("b", 0, 1))
			next := cluster(p.t, 1)[0]
			next.Load(p.Save())
			next.require(b, playlist("b", 1, 3), "11 b1 b2")
		},
		"with keys, maps and ranges": func(p *peer) {
			const key = `#EXT-X-KEY:METHOD=AES-128,URI="k"`
			p.require(b, head+key+"\n#EXTINF:2,\n#EXT-X-BYTERANGE:5@0\nb.ts\n#EXTINF:2,\n#EXT-X-BYTERANGE:7\nb.ts\n", "9 a9 | b b",
				key+",IV=0x00000000000000000000000000000001\n#EXT-X-BYTERANGE:7@5\n")
			p.require(fingerprint.Full{'c'}, head+"#EXT-X-MAP:URI=\"i\"\n#EXTINF:2,\nc0\n#EXTINF:2,\nc1\n", "11 b | c0 c1", key+"\n", "METHOD=NONE")
			p.require(fingerprint.Full{'d'}, playlist("d", 0, 1), "14 | d0")
		},
		"without the gaps that pad a new playlist": func(p *peer) {
			gaps := head + strings.Repeat("#EXT-X-GAP\n#EXTINF:2,\ngap\n", 2)
			p.require(b, gaps, "7 a7 a8 a9")
			p.require(b, strings.Replace(gaps, "#EXT-X-GAP", "#EXT-X-MAP:URI=\"i\"\n#EXT-X-GAP", 1)+"#EXTINF:2,\nb2\n", "8 a8 a9 | b2",
				"#EXT-X-DISCONTINUITY\n#EXT-X-MAP:URI=\"i\"\n")
		},
		"with low latency": func(p *peer) {
			p.get(a, head+"#EXT-X-MEDIA-SEQUENCE:8\n#EXT-X-SKIP:SKIPPED-SEGMENTS=2\n#EXTINF:2,\na10.ts\n#EXT-X-PART:DURATION=1,URI=\"p\"\n")
			p.require(b, "", "8 a8 a9 a10")
			p.require(b, playlist("b", 0, 1), "12 | b0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := cluster(t, 1)[0]
				p.require(a, playlist("a", 7, 10), "7 a7 a8 a9", playlist("a", 7, 10))
				steps(p)
			})
		})
	}
}

// relayed lists segments as a peer does, with a hint to their origin and the number of their run.
func relayed(origin byte, run, first, next int) string {
	query := "?srsx=" + base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{origin}, 30))
	if run > 0 {
		query += "&srsxrun=" + strconv.Itoa(run)
	}
	return strings.ReplaceAll(playlist("s", first, next), ".ts", query)
}

// Upstream had moved the stream and given the next origin's first segment the number 10. Then it restarts.
func TestEdgeRepeatsNothingWhenUpstreamForgetsItsNumbers(t *testing.T) {
	for name, c := range map[string]struct {
		first       int
		after, want string
	}{
		"lower numbers":     {0, relayed('b', 0, 0, 2), "11 | s1"},
		"nearly the same":   {8, relayed('b', 0, 8, 10), "11 | s9"},
		"higher numbers":    {50, relayed('b', 0, 49, 52), "11 | s51"},
		"nothing new":       {0, relayed('b', 0, 0, 1), "10 | s0"},
		"at a third origin": {0, relayed('c', 0, 0, 2), "11 | s0 s1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := cluster(t, 1)[0]
			p.get(a, regexp.MustCompile(`SEQUENCE:\d+`).ReplaceAllString(relayed('b', 1, c.first, c.first+1), "SEQUENCE:10"))

			for range 2 {
				got := regexp.MustCompile(`\?\S+`).ReplaceAllString(outline(p.get(a, c.after)), "")
				if got != c.want {
					t.Errorf("%s: playlist = %q; want %q", name, got, c.want)
				}
			}
		})
	}
}

// The old origin's segment 8 has the media of the next one's first.
func TestEdgeRepeatsNothingWhenUpstreamRestartsAtTheOldOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := cluster(t, 1)[0]
		_, moved, _ := strings.Cut(relayed('b', 1, 0, 1), "SEQUENCE:0\n")
		p.get(a, relayed('a', 0, 0, 8)+moved)
		time.Sleep(3 * time.Second) // of the bubble

		if got, _, _ := strings.Cut(outline(p.get(a, relayed('a', 0, 0, 10))), "?"); got != "9 | s9" {
			t.Errorf("playlist starts with %q; want the segment after the overlap", got)
		}
	})
}

// Whichever peer a player asks, a number means one segment, and the numbers never go back.
func TestPeersAgreeOnTheNumbers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			peers := cluster(t, 3)
			named := make(map[int]string)
			origin := byte(1)
			next := 5
			sequence := 0
			for step := range 25 {
				next++
				if step > 0 && rapid.IntRange(0, 5).Draw(t, "move") == 5 {
					origin++
					next = 0
				}
				text := ""
				if next > 0 {
					text = playlist(fmt.Sprint("o", origin, "-"), max(0, next-4), next)
				}
				got := outline(peers[rapid.IntRange(0, 2).Draw(t, "peer")].get(fingerprint.Full{origin}, text))
				words := strings.Fields(strings.ReplaceAll(cmp.Or(got, "-1"), "|", ""))
				first, _ := strconv.Atoi(words[0])
				if first < sequence {
					t.Fatalf("step %d: %q after sequence %d", step, got, sequence)
				}
				sequence = first
				for i, name := range words[1:] {
					named[first+i] = cmp.Or(named[first+i], name)
					if named[first+i] != name {
						t.Fatalf("step %d: %d was %s and is %s", step, first+i, named[first+i], name)
					}
				}
			}
		})
	})
}

func TestSegmentThatOnlyAnotherPeerHasKeptIsAGap(t *testing.T) {
	for name, c := range map[string]struct {
		dead          fingerprint.Full
		waiting, next string
	}{
		"its origin is down": {a, "5 a5 a6 a7", "6 a6 a7 gap a8 gap a9 | b0"},
		"its origin is up":   {fingerprint.Full{}, "5 a5 a6 a7 a8 a9", "6 a6 a7 a8 a9 | b0"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				peers := cluster(t, 2)
				behind, ahead := peers[0], peers[1]

				behind.kept = []string{"a5.ts", "a6.ts", "a7.ts"}
				behind.require(a, playlist("a", 5, 8), "5 a5 a6 a7")

				ahead.kept = []string{"a5.ts", "a6.ts", "a7.ts", "a8.ts", "a9.ts"}
				ahead.require(a, playlist("a", 5, 10), "5 a5 a6 a7 a8 a9")

				behind.dead = c.dead
				ahead.dead = c.dead
				behind.require(b, "", c.waiting)
				behind.require(b, playlist("b", 0, 1), c.next)
				ahead.require(b, playlist("b", 0, 1), "6 a6 a7 a8 a9 | b0")
			})
		})
	}
}

// The second origin dies while the peer downloads its first segment.
func TestPlaylistKeepsItsLengthThroughTwoCrashes(t *testing.T) {
	for name, c := range map[string]struct {
		kept []string
		want string
	}{
		"one segment was on its way":  {[]string{"a5.ts", "a6.ts", "a7.ts", "a8.ts", "a9.ts"}, "7 a7 a8 a9 | b0 | c0"},
		"each origin has lost one":    {[]string{"a5.ts", "a6.ts", "a7.ts", "a8.ts"}, "7 a7 a8 a9 | b0 | c0"},
		"the store has let go of all": {nil, "11 | c0"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := cluster(t, 1)[0]
				p.require(a, playlist("a", 5, 10), "5 a5 a6 a7 a8 a9")
				p.require(b, playlist("b", 0, 1), "6 a6 a7 a8 a9 | b0")

				p.dead = b
				p.alsoDead = a
				p.kept = c.kept
				p.require(fingerprint.Full{'c'}, playlist("c", 0, 1), c.want)
			})
		})
	}
}

func TestGapStaysOneAtAThirdPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := cluster(t, 3)
		first, second, ahead := peers[0], peers[1], peers[2]

		for _, p := range []*peer{first, second} {
			p.kept = []string{"a5.ts", "a6.ts", "a7.ts"}
			p.dead = a
			p.require(a, playlist("a", 5, 8), "5 a5 a6 a7")
		}
		ahead.require(a, playlist("a", 5, 9), "5 a5 a6 a7 a8")

		first.require(b, playlist("b", 0, 1), "6 a6 a7 gap a8 | b0")
		second.require(b, playlist("b", 0, 1), "6 a6 a7 gap a8 | b0")
	})
}

func TestPlaylistsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := cluster(t, 1)[0]
		p.get(a, playlist("a", 7, 10))
		p.get(b, playlist("b", 0, 1))
		time.Sleep(10 * time.Minute)
		p.Sweep(time.Now())
		p.require(b, playlist("b", 300, 301), "310 b300")
		time.Sleep(2 * time.Hour)
		p.Sweep(time.Now())
		if saved := string(p.Save()); saved != "{}" {
			t.Errorf("still known: %s", saved)
		}
	})
}

// Peers exchange a playlist with the map in each segment.
func TestLongMapIsNotMultipliedForAnotherPeer(t *testing.T) {
	text := head + "#EXT-X-MAP:URI=" + strings.Repeat("x", 20_000) + strings.Repeat("\n#EXTINF:2,\nb.ts", 1000)

	synctest.Test(t, func(t *testing.T) {
		peers := cluster(t, 2)
		proxytest.AllocatesInProportion(t, len(text), func() {
			peers[0].get(a, text)
			peers[1].get(b, playlist("b", 0, 2))
		})
	})
}

func FuzzContinue(f *testing.F) {
	f.Add(playlist("a", 7, 10), playlist("b", 0, 2))
	f.Add(head+"#EXT-X-KEY:METHOD=AES-128\n#EXT-X-BYTERANGE:1\na\n#EXT-X-PART:\n", head+"#EXT-X-SKIP:SKIPPED-SEGMENTS=3\nb\r\n#EXT-X-ENDLIST")

	longKey := head + "#EXT-X-KEY:METHOD=AES-128,URI=" + strings.Repeat("x", 10_000)
	f.Add(longKey+"\n#EXTINF:2,\nb.ts", longKey+strings.Repeat("\n#EXTINF:2,\nb.ts", 1000))

	f.Fuzz(func(t *testing.T, one, two string) {
		limit := m3u8.MaxBuilt(len(one)) + m3u8.MaxBuilt(len(two))

		synctest.Test(t, func(t *testing.T) {
			p := cluster(t, 1)[0]
			for i, text := range []string{one, two, one, two, two, one} {
				got := p.get(fingerprint.Full{byte(1 + i/2%2)}, text)
				proxytest.IsSmallMultiple(t, len(got), 1, limit)
				if got != text && !strings.Contains(got, "#EXTM3U") {
					t.Fatalf("%q became %q", text, got)
				}
			}
		})
	})
}
