package hls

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
	key := HintKey{1}
	foreign := HintKey{2}
	print := fingerprint.Of("o", lb.Incarnation{Server: "o", Service: "s", PID: "1"})
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "a/b", Name: "s"}
	now := time.Now()
	encoded := key.sign(hint{origin: print, stream: stream}, "/live", now)
	if got, ok := key.verify(encoded, "/live/x", now); !ok || got != (hint{origin: print, stream: stream, fresh: true, ofFolder: true}) {
		t.Errorf("verify = %+v, %v; want %x, %v, fresh", got, ok, print, stream)
	}
	changed := []byte(encoded)
	changed[15] ^= 1
	for name, c := range map[string]struct {
		key          HintKey
		encoded, uri string
	}{
		"another path": {key, encoded, "/other/x"},
		"another key":  {foreign, encoded, "/live/x"},
		"a change":     {key, string(changed), "/live/x"},
		"no end":       {key, encoded[:len(encoded)-2], "/live/x"},
		"nothing":      {key, "", "/live/x"},
	} {
		if _, ok := c.key.verify(c.encoded, c.uri, now); ok {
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
	key := HintKey{1}
	stream := lb.Stream{VHost: "v", App: "a", Name: "n"}
	start := time.Unix(0, 0).Add(1000 * hintTTL)
	first := key.sign(hint{origin: fingerprint.Full{}, stream: stream}, "/a", start)
	for _, later := range []time.Duration{time.Second, time.Hour, hintTTL - time.Second} {
		if key.sign(hint{origin: fingerprint.Full{}, stream: stream}, "/a", start.Add(later)) != first {
			t.Errorf("the hint differs %s later", later)
		}
	}
	end := start.Add(hintTTL - time.Second)
	if r, ok := key.verify(key.sign(hint{origin: fingerprint.Full{}, stream: stream}, "/a", end), "/a/x", end.Add(hintTTL)); !ok || !r.fresh {
		t.Error("a hint made at the end of a step lives shorter than hintTTL")
	}
}

// A player may poll one variant for days.
func TestExpiredHintStillNamesItsStream(t *testing.T) {
	key := HintKey{1}
	stream := lb.Stream{VHost: "v", App: "a", Name: "n"}
	now := time.Now()
	r, ok := key.verify(key.sign(hint{origin: fingerprint.Full{1}, stream: stream}, "/a", now), "/a/x", now.Add(100*hintTTL))
	if !ok || r.fresh || r.stream != stream {
		t.Errorf("verify = %+v, %v; want the stream, not fresh", r, ok)
	}
}

func TestHintKeyIsPersisted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	made, err := LoadHintKey(file)
	if err != nil {
		t.Fatal(err)
	}
	again, err := LoadHintKey(file)
	if err != nil || again != made || made == (HintKey{}) {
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
	_, err = LoadHintKey(file)
	if err == nil {
		t.Error("a key of 5 bytes is taken")
	}
}

func FuzzHint(f *testing.F) {
	key := HintKey{1}
	signed := key.sign(hint{origin: fingerprint.Full{}, stream: lb.Stream{VHost: "v", App: "a", Name: "n"}}, "/", time.Unix(1, 0))
	f.Add(signed, "/x")
	f.Add(signed+"\n", "/x")
	f.Add(key.seal(hint{stream: lb.Stream{VHost: "v", App: "a", Name: "n"}, run: "1", query: "a=b"}, "/x", time.Unix(1, 0)), "/x")
	f.Fuzz(func(t *testing.T, encoded, uri string) {
		r, ok := key.verify(encoded, uri, time.Unix(1, 0))
		if !ok {
			return
		}
		// An accepted hint must equal its own re-encoding.
		again := key.sign(hint{origin: r.origin, stream: r.stream}, path.Dir(uri), time.Unix(1, 0))
		if r.run != "" {
			again = key.seal(r, uri, time.Unix(1, 0))
		}
		if again != encoded {
			t.Fatalf("%q is accepted as %+v; signed again it is %q", encoded, r, again)
		}
	})
}

// A client can neither forge the query for upstream nor move it to another file.
func TestSealedHintsAreForOneURI(t *testing.T) {
	key := HintKey{1}
	stream := lb.Stream{VHost: "v", App: "a", Name: "n"}
	now := time.Now()
	want := hint{origin: fingerprint.Full{1}, stream: stream, fresh: true, run: "7", query: "hls_ctx=x&id=1"}
	encoded := key.seal(want, "/a/n-1.ts", now)
	if got, ok := key.verify(encoded, "/a/n-1.ts", now); !ok || got != want {
		t.Errorf("verify = %+v, %v; want what was sealed", got, ok)
	}
	if _, ok := key.verify(encoded, "/a/n-2.ts", now); ok {
		t.Error("the hint of one segment is accepted for another")
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || bytes.Contains(text, []byte("hls_ctx")) {
		t.Errorf("the hint %q reveals the query, which may hold a token", text)
	}
	if again := key.seal(want, "/a/n-1.ts", now); again != encoded {
		t.Error("the same URI has another hint in the next playlist")
	}
}

// Released peers produce these values.
func TestHintFormatIsStable(t *testing.T) {
	key := HintKey{1}
	now := time.Unix(1e9, 0)
	h := hint{origin: fingerprint.Full{2}, stream: lb.Stream{VHost: "v", App: "a", Name: "n"}, run: "7", query: "q=1"}
	signed := key.sign(hint{origin: h.origin, stream: h.stream}, "/a", now)
	for got, want := range map[string]string{
		signed:                        "AQIAAAAAAAAAO5tZwHYvYS9uXJjgR2VxnUCgClpkFXfVGA",
		key.seal(h, "/a/x1.ts", now):  "_gIAAAAAAAAAO5tZwBLb8qOrZjrLuLY6lmG12kc2qT9GJrhq3DOH4A",
		key.prove(signed, "/a/x1.ts"): "niARXXzhigwpOK4_Bt1AKg",
	} {
		if got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
