//go:build full

package spelling

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/test/kit/peertest"
)

// Requests that one test has open at a time. Most spellings are refused or only wait. Each control
// makes work for the origin, which a peer takes for dead if it needs a second to answer an SRT caller.
const (
	spellingsAtOnce = 48
	controlsAtOnce  = 12
)

// send sends the spellings, and returns those that got guarded media. It ends the test if the origin crashes.
func (o *origin) send(t *testing.T, peer *peertest.Peer, attempts []*attempt, wait time.Duration) map[*attempt]bool {
	var openLink, boughtLink string
	if o.speaks(hlsLink) {
		openLink = o.link(t, peer, open)
		boughtLink = o.link(t, peer, bought)
	}
	var mu sync.Mutex
	arrived := make(map[*attempt]bool)
	var suspects []string
	inParallel(spellingsAtOnce, attempts, func(a *attempt) {
		if o.crashed() {
			return
		}
		link := openLink
		if a.base == paid {
			link = boughtLink // a link of the same folder is the most likely to work
		}
		fields := slices.Clone(a.fields)
		if a.protocol == hlsLink {
			fields[1] = strings.Replace(fields[1], "{link}", link, 1)
		}
		err := a.run(t.Context(), call{to: peer.Ports, from: stranger, fields: fields, marker: guardedMarker}, wait)
		mu.Lock()
		defer mu.Unlock()
		// A publisher may have the key for playing.
		arrived[a] = err == nil && a.protocol.direction == play
		if o.crashed() {
			suspects = append(suspects, a.String())
		}
	})
	if o.crashed() {
		t.Fatalf("the origin crashed, so this test has no result. These spellings were open:\n%s", strings.Join(suspects, "\n"))
	}
	return arrived
}

func (o *origin) crashed() bool {
	select {
	case <-o.Done():
		return true
	default:
		return false
	}
}

// shuffled mixes the protocols. A burst of WebRTC offers would keep an origin from answering SRT callers in time.
func shuffled[T any](items []T) []T {
	rand.Shuffle(len(items), reflect.Swapper(items))
	return items
}

func inParallel[T any](limit int, items []T, do func(T)) {
	var group errgroup.Group
	group.SetLimit(limit)
	for _, item := range items {
		group.Go(func() error {
			do(item)
			return nil
		})
	}
	_ = group.Wait()
}
