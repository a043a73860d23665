//go:build full && long && linux

package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/waittest"
)

const (
	channelName   = mediaApp + "/show"
	channelConfig = "channels: [{name: " + channelName + ", inputs: [" + mediaApp + "/main, " + mediaApp + "/backup]}]\n"

	stopAfterHeal = 15 * time.Second // allows for gossip on a busy machine
)

// A partition cuts the channel's peer off, so the majority starts the channel at another peer. The two
// show different inputs, which makes a mixture visible.
func TestAPartitionLeavesTwoPeersRunningAChannel(t *testing.T) {
	t.Parallel()
	t.Run("both reach the origin", func(t *testing.T) {
		t.Parallel()
		s := startSplitShow(t)
		s.split(t, nil)
		s.heal(t)
	})
	t.Run("each has an origin", func(t *testing.T) {
		t.Parallel()
		s := startSplitShow(t)
		// The origin that reports to the channel's peer goes with it.
		own := s.first % len(s.media)
		for _, name := range []string{channelName, mediaApp + "/main"} {
			s.moveTo(t, name, s.media[own].Server())
		}
		s.split(t, s.mediaHosts[own])
		for i, v := range s.viewers {
			if i != s.first {
				v.await(t, "backup")
			}
		}
		s.heal(t)
	})
}

// splitShow is a channel with two encoders, and a viewer at each peer.
type splitShow struct {
	*Fleet

	first   int // the peer that runs the channel before the partition; the main encoder is there
	other   int // a peer of the majority; the backup encoder is there
	viewers []*channelViewer
}

func startSplitShow(t *testing.T) *splitShow {
	s := &splitShow{Fleet: startFleet(t, *srsx, Setup{ZeroTime: true})}
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(channelConfig), 0o600); err != nil {
		t.Fatal(err)
	}
	s.command(t, 0, "config", "apply", file)
	waittest.Within(t, waitTimeout, "one peer runs the channel", func() bool {
		runners := s.runners(t)
		if len(runners) == 1 {
			s.first = runners[0]
		}
		return len(runners) == 1
	})
	s.other = (s.first + 2) % fleetSize
	for name, at := range map[string]int{"main": s.first, "backup": s.other} {
		inBackground(t, func(ctx context.Context) {
			pattern := mediatest.NewPattern(name)
			for ctx.Err() == nil {
				(&encoder{name: name}).publish(ctx, s.target(at), pattern)
				pause(t, reconnectAfter)
			}
		})
	}
	for i := range fleetSize {
		v := &channelViewer{peer: s.peer(i).Node}
		s.viewers = append(s.viewers, v)
		inBackground(t, func(ctx context.Context) { v.play(ctx, s.target(i)) })
	}
	for _, v := range s.viewers {
		v.await(t, "main")
		v.begin()
	}
	return s
}

func (s *splitShow) target(peer int) mediatest.Target {
	return mediatest.Target{Addr: s.peer(peer).RTMP, From: s.clientHost, App: mediaApp}
}

// command repeats an operator's command until the peer accepts it.
func (s *splitShow) command(t *testing.T, peer int, args ...string) {
	waittest.Within(t, waitTimeout, fmt.Sprint("srsx ", args), func() bool {
		_, _, code := s.peer(peer).CLI(t, args...)
		if code != 0 {
			pause(t, time.Second)
		}
		return code == 0
	})
}

func (s *splitShow) moveTo(t *testing.T, name, origin string) {
	isThere := func() bool { return s.peer(s.first).Placements(t)[name].Origin == origin }
	if !isThere() {
		s.command(t, s.first, "placement", "move", name, "-to", origin)
	}
	waittest.Within(t, waitTimeout, name+" is at "+origin, isThere)
}

// runners returns the peers that play the channel's inputs, whatever the log says about them.
func (s *splitShow) runners(t *testing.T) (peers []int) {
	for i := range fleetSize {
		if s.peer(i).Metric(t, "srsx_sessions", `kind="channel"`) > 0 {
			peers = append(peers, i)
		}
	}
	return peers
}

// split cuts the channel's peer off, with an origin unless that is nil.
func (s *splitShow) split(t *testing.T, origin *netns.Host) {
	majority := s.others(s.first)
	if origin != nil {
		origin.Cut(t, majority...)
	}
	s.hosts[s.first].Cut(t, majority...)
	waittest.Within(t, waitTimeout, "two peers run the channel", func() bool { return len(s.runners(t)) == 2 })
	s.command(t, s.other, "channel", "switch", channelName, mediaApp+"/backup")
	pause(t, 10*time.Second)
	if runners := s.runners(t); len(runners) != 2 || !slices.Contains(runners, s.first) {
		t.Errorf("the peers %v run the channel; want %d, which goes on without a majority, and one more", runners, s.first)
	}
	s.viewers[s.first].await(t, "main")
}

func (s *splitShow) heal(t *testing.T) {
	s.Fleet.heal(t)
	for _, origin := range s.mediaHosts {
		origin.Heal(t)
	}
	healed := time.Now()
	waittest.Within(t, stopAfterHeal, "one peer has stopped the channel", func() bool { return len(s.runners(t)) == 1 })
	t.Logf("one peer was left after %v", time.Since(healed).Round(100*time.Millisecond))
	for _, v := range s.viewers {
		v.await(t, "backup")
	}
	pause(t, quietPeriod)
	for _, v := range s.viewers {
		v.check(t)
	}
	for _, violation := range s.violations() {
		t.Error(violation)
	}
}

// channelViewer notes which encoder each frame came from.
type channelViewer struct {
	peer string

	mu      sync.Mutex // guards the fields below
	sources []string   // without repetitions
	last    mediatest.Tag
	number  uint32 // of the last frame
	heard   time.Time
	longest time.Duration // between two frames
	faults  []string
}

func (v *channelViewer) play(ctx context.Context, at mediatest.Target) {
	for ctx.Err() == nil {
		c, err := connect(ctx, at, func(c *mediatest.Client) error { return c.Play("show") })
		for err == nil {
			var tag mediatest.Tag
			tag, err = c.NextTag()
			v.add(tag)
		}
		if c != nil {
			c.Close()
		}
		v.mu.Lock()
		v.faults = append(v.faults, fmt.Sprint("cut: ", err))
		v.mu.Unlock()
		time.Sleep(reconnectAfter)
	}
}

func (v *channelViewer) add(tag mediatest.Tag) {
	source, number, ok := mediatest.PatternFrame(tag)
	if !ok {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	continues := len(v.sources) > 0 && v.sources[len(v.sources)-1] == source
	var fault string
	switch {
	case tag.Timestamp < v.last.Timestamp:
		fault = fmt.Sprintf("goes back from %d to %d ms after", v.last.Timestamp, tag.Timestamp)
	case continues && number <= v.number:
		fault = "repeats what came before"
	case !tag.Keyframe() && (!continues || number != v.number+1):
		fault = "is no key frame, and does not follow"
	}
	if fault != "" {
		v.faults = append(v.faults, fmt.Sprintf("frame %d of %s %s frame %d", number, source, fault, v.number))
	}
	if !continues {
		v.sources = append(v.sources, source)
	}
	v.last = tag
	v.number = number
	v.longest = max(v.longest, time.Since(v.heard))
	v.heard = time.Now()
}

// begin forgets what happened while the encoders started.
func (v *channelViewer) begin() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sources = v.sources[len(v.sources)-1:]
	v.longest = 0
	v.faults = nil
}

// await waits for a new frame of an encoder.
func (v *channelViewer) await(t *testing.T, source string) {
	since := time.Now()
	waittest.Within(t, waitTimeout, "the viewer at "+v.peer+" gets frames of "+source, func() bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		return v.heard.After(since) && v.sources[len(v.sources)-1] == source
	})
}

func (v *channelViewer) check(t *testing.T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t.Logf("the viewer at %s saw %v, and waited for up to %v", v.peer, v.sources, v.longest.Round(100*time.Millisecond))
	if !slices.Equal(v.sources, []string{"main", "backup"}) || len(v.faults) > 0 {
		t.Errorf("the viewer at %s saw %v with the faults %q; want one clean change from main to backup", v.peer, v.sources, v.faults)
	}
}
