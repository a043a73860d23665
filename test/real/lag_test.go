//go:build full

package real

import (
	"slices"
	"time"

	"srsx/test/kit/mediatest"
)

// followLag returns a reader of tags that keeps v.isBehind up to date. A viewer is behind if more time has
// passed since its first picture than it has received media. The GOP cache gives it a head start.
func (v *viewer) followLag(next func() (mediatest.Tag, error)) func() (mediatest.Tag, error) {
	var zero time.Time // when the timestamp 0 was due

	return func() (mediatest.Tag, error) {
		tag, err := next()
		if err != nil || tag.Type != mediatest.TypeVideo || tag.Keyframe() { // a sequence header can have any timestamp
			return tag, err
		}

		timestamp := time.Duration(tag.Timestamp) * time.Millisecond
		if zero.IsZero() {
			zero = time.Now().Add(-timestamp)
		}

		v.isBehind.Store(time.Since(zero) > timestamp)

		return tag, nil
	}
}

// awaitFullSpeed waits up to p.catchUp while a viewer of RTMP or HTTP-FLV at a peer is behind.
//
// If BBR leaves its startup phase too early, it gains only a quarter of its speed in eight round trips. A move
// in that time makes the viewer skip ahead; see docs/reference/promises.md. One that stays slow still fails.
func (p *performance) awaitFullSpeed() {
	isBehind := func(v *viewer) bool { return v.isBehind.Load() }

	var waited time.Duration
	for waited < p.catchUp && slices.ContainsFunc(p.viewers, isBehind) {
		time.Sleep(time.Second)
		waited += time.Second
	}

	if waited > 0 {
		p.note("waited %v for a viewer that was behind", waited)
	}
}
