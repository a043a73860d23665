package demo_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

// viewer counts the pictures of one connection. It never reconnects.
type viewer struct {
	name     string
	pictures atomic.Int64
	failure  atomic.Pointer[error]
}

func watch(name string, next func() (mediatest.Tag, error)) *viewer {
	v := &viewer{name: name}
	go func() {
		err := v.count(next)
		v.failure.Store(&err)
	}()

	return v
}

func (v *viewer) count(next func() (mediatest.Tag, error)) error {
	var last uint32
	for {
		tag, err := next()
		if err != nil {
			return err
		}

		if tag.Type != mediatest.TypeVideo || tag.Header() {
			continue
		}

		if tag.Timestamp < last {
			return fmt.Errorf("the time went back from %d to %d ms", last, tag.Timestamp)
		}

		last = tag.Timestamp
		v.pictures.Add(1)
	}
}

// requirePictures waits until each viewer has got a further second of the clip.
func requirePictures(t *testing.T, viewers ...*viewer) {
	t.Helper()

	for _, v := range viewers {
		want := v.pictures.Load() + 20
		waittest.Within(t, patience, "pictures of "+v.name, func() bool { return v.pictures.Load() >= want || v.failure.Load() != nil })

		failure := v.failure.Load()
		if failure != nil {
			t.Fatalf("%s: %v", v.name, *failure)
		}
	}
}

func dial(t *testing.T, addr string) *mediatest.Client {
	t.Helper()

	client, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: addr, App: "live"})
	if err != nil {
		t.Fatal(err)
	}

	return client
}

func playRTMP(t *testing.T, addr, name string) *viewer {
	t.Helper()

	client := dial(t, addr)
	err := client.Play(name)
	if err != nil {
		t.Fatal(err)
	}

	return watch(name+" by RTMP", client.NextTag)
}
