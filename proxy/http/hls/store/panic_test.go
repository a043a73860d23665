package store_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"srsx/proxy/http/hls/store"
	"srsx/proxy/panics"
	"srsx/test/kit/proxytest"
)

func TestPanicInAFetchWakesItsReaders(t *testing.T) {
	for name, fetch := range map[string]store.Fetch{
		"before the body": func(context.Context, *item, any) error { panic("test") },
		"in the body": func(_ context.Context, i *item, _ any) error {
			_ = i.Begin("", 10, time.Hour)
			panic("test")
		},
	} {
		t.Run(name, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			c := open(t, store.Space{Size: roomy})
			if _, _, err := read(t, c, "victim", fetch); !errors.Is(err, panics.ErrPanic) {
				t.Errorf("read = %v; want ErrPanic", err)
			}
			if text, _, err := read(t, c, "neighbour", fixed("ok", time.Hour)); text != "ok" {
				t.Errorf("the neighbour got %q, %v", text, err)
			}
			recorded.RequireOne(t, "panic_test.go")
		})
	}
}
