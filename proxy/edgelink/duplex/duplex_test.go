package duplex_test

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/edgelink/duplex"
)

func TestBadEndsLoseTheirConnection(t *testing.T) {
	for sent, want := range map[string]error{
		"\x01\x00\x00\x00\x01\xff\xff\xff\xff":    duplex.ErrTooLarge,
		"\x01\x00\x00\x00\x01\x00\x00\x00\x09cut": os.ErrDeadlineExceeded,
		"\x02\x00\x00\x00\x07\x00\x00\x00\x00":    os.ErrDeadlineExceeded, // an answer without a question
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			go func() { _, _ = far.Write([]byte(sent)) }()

			if err := duplex.New(near, near, time.Second).Run(t.Context(), nil); !errors.Is(err, want) {
				t.Errorf("%q: %v; want %v", sent, err, want)
			}
		})
	}
}

func TestOpenQuestionsAreBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		asker := duplex.New(near, near, time.Hour)
		hold := func(ctx context.Context, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		go func() { _ = asker.Run(t.Context(), nil) }()
		go func() { _ = duplex.New(far, far, time.Hour).Run(t.Context(), hold) }()

		for range 2 {
			go func() { _, _ = asker.Ask(t.Context(), make([]byte, 8<<20)) }()
		}
		synctest.Wait()

		if _, err := asker.Ask(t.Context(), nil); !errors.Is(err, duplex.ErrFailed) {
			t.Errorf("a question beyond the bound: %v", err)
		}
	})
}
