//go:build full && linux

package e2e

import (
	"context"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
)

var (
	ticketPerformers = []string{"anna", "bella"}

	// clockSegment matches a segment of the origin. Its number is the Unix time of its second, without the millions.
	clockSegment = regexp.MustCompile(`^/live/(\w+)-(\d+)\.ts$`)
)

// stage is one stream at a venue.
type stage struct {
	*venue

	stream   string
	atOrigin *diary   // of a viewer that needs no peer
	onAir    sync.Map // has a key of the type airtime for each second of each performer
}

type airtime struct {
	performer string
	segment   int64
}

// newStage begins to note which performer the origin has in each second.
func newStage(t *testing.T, v *venue, stream string) *stage {
	t.Helper()

	s := &stage{venue: v, stream: stream, atOrigin: newDiary(stream + " at the origin")}
	v.stages.Store(stream, s)

	keepTrying(t, s.atOrigin, func(ctx context.Context) error {
		return s.playRTMP(ctx, v.origin.RTMP(), "", func(performer string) {
			s.onAir.Store(airtime{performer: performer, segment: time.Now().Unix() % 1e6}, true)
			s.atOrigin.noteFrame(performer)
		})
	})

	return s
}

// serveSegment is for the origin, whose own segments do not tell the performers apart.
func (v *venue) serveSegment(w http.ResponseWriter, r *http.Request) bool {
	const videoPID, ticksPerSecond = 256, 90000

	parts := clockSegment.FindStringSubmatch(r.URL.Path)
	if parts == nil {
		return false
	}

	found, _ := v.stages.Load(parts[1])
	s, isKnown := found.(*stage)
	number, err := strconv.ParseInt(parts[2], 10, 64)
	if !isKnown || err != nil {
		return false
	}

	body := mediatest.TSTables(videoPID)
	for _, performer := range ticketPerformers {
		if _, wasOnAir := s.onAir.Load(airtime{performer: performer, segment: number}); wasOnAir {
			body = append(body, mediatest.TSPicture(videoPID, true, uint32(number*ticksPerSecond), performer)...)
		}
	}

	w.Header().Set("Content-Type", "video/MP2T")
	_, _ = w.Write(body)

	return true
}
