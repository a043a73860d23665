package relay

import (
	"strings"
	"testing"
	"time"

	"srsx/proxy/origin/fingerprint"
)

var (
	routeTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	testRoute = Route{Origin: fingerprint.Short{1, 2, 3, 4, 5}, Stream: HashStream(stream), Publish: true}
)

func TestRouteIsReadBackUntilItExpires(t *testing.T) {
	for _, publish := range []bool{false, true} {
		want := testRoute
		want.Publish = publish
		name, password := key.Make(want, routeTime.Add(7*24*time.Hour))
		for _, later := range []time.Duration{0, time.Hour, 7 * 24 * time.Hour} {
			got, again, ok := key.Read([]byte(name), routeTime.Add(later))
			if !ok || got != want || again != password {
				t.Errorf("Read after %v = %+v, %q, %v; want %+v, %q", later, got, again, ok, want, password)
			}
		}
		if _, _, ok := key.Read([]byte(name), routeTime.Add(7*24*time.Hour+11*time.Minute)); ok {
			t.Error("an expired ufrag is accepted")
		}
	}
}

// SRS takes up to 32 letters and digits.
func TestUfragPassesThroughAQuery(t *testing.T) {
	for range 100 {
		name, password := key.Make(testRoute, routeTime)
		for _, text := range []string{name, password} {
			if len(text) != ufragSize || strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789") != "" {
				t.Fatalf("%q is not %d letters and digits", text, ufragSize)
			}
		}
	}
}

// The nonce has 32 random bits. Among 1,000 ufrags, one pair is equal in one run of 8,600, and two
// pairs are in one run of 150 million.
func TestUfragsOfOneRouteDiffer(t *testing.T) {
	const count = 1000
	names := make(map[string]bool)
	passwords := make(map[string]bool)
	for range count {
		name, password := key.Make(testRoute, routeTime)
		names[name] = true
		passwords[password] = true
	}
	if len(names) < count-1 || len(passwords) != len(names) {
		t.Errorf("%d different ufrags and %d different passwords among %d", len(names), len(passwords), count)
	}
}

func TestChangedUfragIsRejected(t *testing.T) {
	name, _ := key.Make(testRoute, routeTime.Add(time.Hour))
	for i := range name {
		for _, c := range []byte("ab7A1+:\x00") {
			changed := []byte(name)
			if changed[i] == c {
				continue
			}
			changed[i] = c
			if r, _, ok := key.Read(changed, routeTime); ok {
				t.Errorf("%q, made of %q, is accepted as %+v", changed, name, r)
			}
		}
	}
	for _, text := range []string{"", "abcd", name[:31], name + "a", strings.ToUpper(name)} {
		if _, _, ok := key.Read([]byte(text), routeTime); ok {
			t.Errorf("%q is accepted", text)
		}
	}
	for i := range 200 { // some of these keys have the same id
		other := Key{9, byte(i)}
		if _, _, ok := other.Read([]byte(name), routeTime); ok {
			t.Errorf("another key accepts %q", name)
		}
	}
}

func FuzzRead(f *testing.F) {
	name, _ := key.Make(testRoute, routeTime.Add(time.Hour))
	f.Add([]byte(name))
	f.Add([]byte(strings.Repeat("a", ufragSize)))
	f.Add([]byte("n1origin2abcd"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, _, ok := key.Read(b, routeTime); ok && r != testRoute {
			t.Fatalf("forged %q is accepted as %+v", b, r)
		}
	})
}

func BenchmarkReadForged(b *testing.B) {
	name, _ := key.Make(testRoute, routeTime.Add(time.Hour))
	forged := []byte(name)
	forged[len(forged)-1] ^= 'a' ^ 'b' // another letter, or a digit's neighbour
	b.ReportAllocs()
	for b.Loop() {
		if _, _, ok := key.Read(forged, routeTime); ok {
			b.Fatal("a forged ufrag is accepted")
		}
	}
}
