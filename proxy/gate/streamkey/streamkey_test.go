package streamkey_test

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/gate/streamkey"
)

const secret = "sxk_abcdefghijklmnopqrstuvwxyz234567"

var studio = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "studio"}

func newStore(t *testing.T) lb.Store {
	t.Helper()
	store := local.New(local.Config{Peer: "p"})
	t.Cleanup(func() { _ = store.Close() })
	return store.Store()
}

func TestCutRemovesOnlyTheKey(t *testing.T) {
	for text, want := range map[string]string{
		"cam?key=K": "cam", "cam?key=K&a=1": "cam?a=1", "cam?a=1&key=K&b=2": "cam?a=1&b=2", "key=K": "", "key=K&key=K&a": "a",
		"live?key=K/": "live/", "#!::key=K,r=a/b": "#!::r=a/b", "#!::r=a/b,key=K": "#!::r=a/b", "publish:a/b:key=K": "publish:a/b",
		"cam?monkey=K": "cam?monkey=K", "cam?key=Kx": "cam?key=Kx", "K": "K",
	} {
		rest, found := streamkey.Cut(strings.ReplaceAll(text, "K", secret))
		if rest != strings.ReplaceAll(want, "K", secret) || (found == secret) != (text != want) {
			t.Errorf("Cut(%s) = %s, %q; want %s", text, rest, found, want)
		}
	}
}

func FuzzCutAndHide(f *testing.F) {
	f.Add("cam?a=1&key=" + secret + "&b")
	f.Add(strings.ToUpper(secret) + secret)
	f.Fuzz(func(t *testing.T, text string) {
		rest, found := streamkey.Cut(text)
		if (found == "") != (rest == text) || (found != "" && !streamkey.IsSecret(found)) {
			t.Errorf("Cut = %q, %q", rest, found)
		}
		if left := streamkey.Find(streamkey.Hide(text)); left != "" {
			t.Errorf("Hide leaves %q", left)
		}
	})
}

func TestOnlyAHashIsStored(t *testing.T) {
	store := newStore(t)
	issuer := streamkey.NewIssuer(store)
	key, made, _, err := issuer.Create(t.Context(), streamkey.Key{Stream: studio, Publish: true})
	if err != nil {
		t.Fatal(err)
	}
	var stored bytes.Buffer
	for item := range store.Tables().All() {
		stored.WriteString(item.Key + item.Value)
	}
	if strings.Contains(stored.String(), made[4:20]) || !strings.Contains(stored.String(), key.ID) {
		t.Errorf("the tables hold %s; want the ID and no secret", &stored)
	}
	if _, err := issuer.Verify(key.ID); !errors.Is(err, streamkey.ErrUnknown) {
		t.Errorf("Verify of the ID = %v; want ErrUnknown", err)
	}
}

// Each issuer stands for a peer.
func TestNoKeyIsLeftWithoutItsLock(t *testing.T) {
	store := newStore(t)
	const peers, rounds = 4, 50
	var running sync.WaitGroup
	for range peers {
		running.Go(func() {
			issuer := streamkey.NewIssuer(store)
			for range rounds {
				key, _, _, err := issuer.Create(t.Context(), streamkey.Key{Stream: studio})
				if _, locked := issuer.Lock(studio, false); err != nil || !locked {
					t.Errorf("Create = %v, locked %v", err, locked)
				}
				if _, err := issuer.Revoke(t.Context(), key.ID); err != nil {
					t.Error(err)
				}
				if _, err := issuer.Open(t.Context(), studio, false); err != nil && !errors.Is(err, lb.ErrConflict) {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
}
