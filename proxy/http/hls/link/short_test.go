package link

import (
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

func TestShortHintCoversOneSeriesUntilItExpires(t *testing.T) {
	key := Key{1}
	now := time.Unix(1<<31, 0)
	want := Hint{Origin: fingerprint.Full{1, 2}, Stream: lb.Stream{VHost: "v", App: "a/b", Name: "cam"}, Run: "r", Query: "k=v", Short: true, Public: true}
	encoded := key.Shorten(want, "/a/b/cam-1.ts", now)
	for age, fresh := range map[time.Duration]bool{0: true, hintTTL: true, 2 * hintTTL: false} {
		want.Fresh = fresh
		if got, _ := key.VerifyShort(encoded, "/a/b/cam-22.ts", now.Add(age)); got != want {
			t.Errorf("after %s: %+v; want %+v", age, got, want)
		}
	}
	for file, age := range map[string]time.Duration{"/a/b/dam-1.ts": 0, "/a/b/cam-1.key": 0, "/": 0, "/a/b/cam-1.ts": 256 * hintTTL} {
		if _, ok := key.VerifyShort(encoded, file, now.Add(age)); ok {
			t.Errorf("it is valid for %s after %s", file, age)
		}
	}
}
