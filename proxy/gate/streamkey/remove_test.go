package streamkey_test

import (
	"strings"
	"testing"

	"srsx/proxy/gate/streamkey"
)

func TestRemoveTakesOutKnownKeysOnly(t *testing.T) {
	issuer := streamkey.NewIssuer(newStore(t))
	_, known, _, err := issuer.Create(t.Context(), streamkey.Key{Stream: studio})
	if err != nil {
		t.Fatal(err)
	}

	if got := issuer.Remove("cam?key=" + known[1:] + "&t=1"); got != "cam?key=sxk_redacted&t=1" {
		t.Errorf("a key without its first letter becomes %s", got)
	}

	for text, want := range map[string]string{
		"#!::r=a/b?key=K,m=publish":     "#!::r=a/b,m=publish",
		"#!::r=a/b?t=1&key=K,m=publish": "#!::r=a/b?t=1,m=publish",
		"#!::r=a/b?key=K&t=1,m=publish": "#!::r=a/b?t=1,m=publish",
		"publish:a/b:user:K":            "publish:a/b:user:sxk_redacted",
		"cam?key=K;t=1":                 "cam?t=1",
	} {
		if got := issuer.Remove(strings.ReplaceAll(text, "K", known)); got != want {
			t.Errorf("Remove(%s) = %s; want %s", text, got, want)
		}
		if unknown := strings.ReplaceAll(text, "K", secret); issuer.Remove(unknown) != unknown {
			t.Errorf("Remove(%s) changes a key that the next hop may know", text)
		}
	}
}
