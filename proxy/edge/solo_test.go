package edge_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
)

// readFrames returns the numbers of the frames up to the next error.
func readFrames(s *edge.Solo) ([]int, error) {
	var numbers []int
	for {
		m, err := s.Next()
		if err != nil {
			return numbers, err
		}
		if m.Type == 9 && m.Data[1] == 1 {
			numbers = append(numbers, numberOf(m))
		}
	}
}

func TestSoloContinuesInAnotherSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := &upstream{ends: make(map[string]int), cached: 10}
		s, err := edge.OpenSolo(t.Context(), permits.Unguarded(), edge.Config{Opener: up, Source: source{up}}, edge.Request{Stream: cam})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Close() }()

		up.locked(func() { up.cached = 20 })
		up.last().end <- errors.New("connection reset")
		time.AfterFunc(time.Second, func() { up.last().end <- io.EOF })

		got, err := readFrames(s)
		if sessions, _ := up.count(); !errors.Is(err, io.EOF) || len(got) != 20 || got[10] != 10 || sessions != 2 {
			t.Errorf("frames %v of %d sessions, then %v; want 0 to 19 of two, and the end", got, sessions, err)
		}
	})
}

func TestSoloThatFailsToOpenLeavesNoSession(t *testing.T) {
	for _, want := range []error{proxy.ErrRefused, context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			up := &upstream{ends: make(map[string]int), refusal: want, wait: errors.Is(want, context.DeadlineExceeded)}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			_, err := edge.OpenSolo(ctx, permits.Unguarded(), edge.Config{Opener: up, Source: source{up}}, edge.Request{Stream: cam})
			if !errors.Is(err, want) || up.endings("") != 1 {
				t.Errorf("OpenSolo = %v, and %d sessions have ended; want %v and 1", err, up.endings(""), want)
			}
		})
	}
}
