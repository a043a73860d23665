package link

import (
	"bytes"
	"encoding/base64"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

func TestHintsAreBoundToKeyAndPath(t *testing.T) {
	key := Key{1}
	foreign := Key{2}
	print := fingerprint.Of("o", lb.Incarnation{Server: "o", Service: "s", PID: "1"})
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "a/b", Name: "s"}
	now := time.Now()
	encoded := key.sign(Hint{Public: true, Origin: print, Stream: stream}, "/live", now)
	if got, ok := key.Verify(encoded, "/live/x", now); !ok || got != (Hint{Origin: print, Stream: stream, Fresh: true, Public: true, OfFolder: true}) {
		t.Errorf("verify = %+v, %v; want %x, %v, fresh", got, ok, print, stream)
	}
	changed := []byte(encoded)
	changed[15] ^= 1
	for name, c := range map[string]struct {
		key          Key
		encoded, uri string
	}{
		"another path": {key, encoded, "/other/x"},
		"another key":  {foreign, encoded, "/live/x"},
		"a change":     {key, string(changed), "/live/x"},
		"no end":       {key, encoded[:len(encoded)-2], "/live/x"},
		"nothing":      {key, "", "/live/x"},

		"a whole guarded folder": {key, key.sign(Hint{Origin: print, Stream: stream}, "/live", now), "/live/x"},
	} {
		if _, ok := c.key.Verify(c.encoded, c.uri, now); ok {
			t.Errorf("a hint with %s is accepted", name)
		}
	}
	if fingerprint.Of("o", lb.Incarnation{Server: "o", Service: "s", PID: "2"}) == print {
		t.Error("two incarnations have one fingerprint")
	}
}

// A segment keeps its URI from one refresh to the next, also across peers whose
// clocks differ a little.
func TestHintsAreStable(t *testing.T) {
	key := Key{1}
	stream := lb.Stream{VHost: "v", App: "a", Name: "n"}
	start := time.Unix(0, 0).Add(1000 * hintTTL)
	first := key.sign(Hint{Public: true, Origin: fingerprint.Full{}, Stream: stream}, "/a", start)
	for _, later := range []time.Duration{time.Second, time.Hour, hintTTL - time.Second} {
		if key.sign(Hint{Public: true, Origin: fingerprint.Full{}, Stream: stream}, "/a", start.Add(later)) != first {
			t.Errorf("the hint differs %s later", later)
		}
	}
	end := start.Add(hintTTL - time.Second)
	if r, ok := key.Verify(key.sign(Hint{Public: true, Origin: fingerprint.Full{}, Stream: stream}, "/a", end), "/a/x", end.Add(hintTTL)); !ok || !r.Fresh {
		t.Error("a hint made at the end of a step lives shorter than hintTTL")
	}
}

// A player may poll one variant for days.
func TestExpiredHintStillNamesItsStream(t *testing.T) {
	key := Key{1}
	stream := lb.Stream{VHost: "v", App: "a", Name: "n"}
	now := time.Now()
	r, ok := key.Verify(key.sign(Hint{Public: true, Origin: fingerprint.Full{1}, Stream: stream}, "/a", now), "/a/x", now.Add(100*hintTTL))
	if !ok || r.Fresh || r.Stream != stream {
		t.Errorf("verify = %+v, %v; want the stream, not fresh", r, ok)
	}
}

func TestHintKeyIsPersisted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	made, err := LoadKey(file)
	if err != nil {
		t.Fatal(err)
	}
	again, err := LoadKey(file)
	if err != nil || again != made || made == (Key{}) {
		t.Errorf("LoadHintKey = %x, %v; want the same key as before", again, err)
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of the key's file = %v, %v; want 0600", info, err)
	}
	err = os.WriteFile(file, []byte("short"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	_, err = LoadKey(file)
	if err == nil {
		t.Error("a key of 5 bytes is taken")
	}
}

func FuzzHint(f *testing.F) {
	key := Key{1}
	signed := key.sign(Hint{Public: true, Origin: fingerprint.Full{}, Stream: lb.Stream{VHost: "v", App: "a", Name: "n"}}, "/", time.Unix(1, 0))
	f.Add(signed, "/x")
	f.Add(signed+"\n", "/x")
	f.Add(key.Seal(Hint{Stream: lb.Stream{VHost: "v", App: "a", Name: "n"}, Run: "1", Query: "a=b"}, "/x", time.Unix(1, 0)), "/x")
	f.Fuzz(func(t *testing.T, encoded, uri string) {
		r, ok := key.Verify(encoded, uri, time.Unix(1, 0))
		if !ok {
			return
		}
		// An accepted hint must equal its own re-encoding.
		again := key.sign(Hint{Public: true, Origin: r.Origin, Stream: r.Stream}, path.Dir(uri), time.Unix(1, 0))
		if r.Run != "" {
			again = key.Seal(r, uri, time.Unix(1, 0))
		}
		if again != encoded {
			t.Fatalf("%q is accepted as %+v; signed again it is %q", encoded, r, again)
		}
	})
}

// A client can neither forge the query for upstream nor move it to another file.
func TestSealedHintsAreForOneURI(t *testing.T) {
	key := Key{1}
	stream := lb.Stream{VHost: "v", App: "a", Name: "n"}
	now := time.Now()
	want := Hint{Origin: fingerprint.Full{1}, Stream: stream, Fresh: true, Run: "7", Query: "hls_ctx=x&id=1"}
	encoded := key.Seal(want, "/a/n-1.ts", now)
	if got, ok := key.Verify(encoded, "/a/n-1.ts", now); !ok || got != want {
		t.Errorf("verify = %+v, %v; want what was sealed", got, ok)
	}
	if _, ok := key.Verify(encoded, "/a/n-2.ts", now); ok {
		t.Error("the hint of one segment is accepted for another")
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || bytes.Contains(text, []byte("hls_ctx")) {
		t.Errorf("the hint %q reveals the query, which may hold a token", text)
	}
	if again := key.Seal(want, "/a/n-1.ts", now); again != encoded {
		t.Error("the same URI has another hint in the next playlist")
	}
}

func TestSealedHintNamesItsShow(t *testing.T) {
	key := Key{1}
	for _, run := range []string{"", "abc.1"} {
		sealed := key.Seal(Hint{Stream: lb.Stream{VHost: "v", App: "a", Name: "s"}, Show: "0a.1b", Run: run, Query: "q=@"}, "/a/s-1.ts", time.Now())

		got, ok := key.Verify(sealed, "/a/s-1.ts", time.Now())
		if !ok || got.Show != "0a.1b" || got.Run != run || got.Query != "q=@" {
			t.Errorf("the hint with the run %q is %+v, %v", run, got, ok)
		}
	}
}

// Released peers produce these values.
func TestHintFormatIsStable(t *testing.T) {
	key := Key{1}
	now := time.Unix(1e9, 0)
	h := Hint{Origin: fingerprint.Full{2}, Stream: lb.Stream{VHost: "v", App: "a", Name: "n"}, Run: "7", Query: "q=1"}
	signed := key.sign(Hint{Public: true, Origin: h.Origin, Stream: h.Stream}, "/a", now)
	for got, want := range map[string]string{
		signed:                        "AQIAAAAAAAAAO5tZwnYvYS9u1PFEfukWsYnOQFsyqNXorw",
		key.Seal(h, "/a/x1.ts", now):  "_gIAAAAAAAAAO5tZwBLb8qOrZjrLuLY6lmG12kc2qT9GJrhq3DOH4A",
		key.Prove(signed, "/a/x1.ts"): "xc7f3N3YJUJj3izIbUFmmA",
	} {
		if got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
