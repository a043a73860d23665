package urltext_test

import (
	"testing"

	"srsx/proxy/inet/urltext"
)

func TestPullQueryNamesNoOtherVHost(t *testing.T) {
	const query, want = "k=v&vhost=a&vhost=b&x=y,vhost,b&z?domain=b&myvhost=b", "k=v&vhost=a&myvhost=b"
	if got := urltext.PullQuery(query, "a"); got != want {
		t.Errorf("urltext.PullQuery = %q; want %q", got, want)
	}
}
