package link_test

import (
	"net/url"
	"testing"

	"srsx/proxy/http/hls/link"
)

func FuzzQueryReadsAsNetURL(f *testing.F) {
	for _, seed := range []string{"", "srsx", "a=srsx", "srsxrun=1&srsx=a+b%21&srsx=c", "%73rsx=1", "srsx=%&srsx=2", "srsx=1;a&&srsx=="} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		text = text[:min(len(text), 8<<10)] // net/url limits the number of parameters
		want, _ := url.ParseQuery(text)

		query := link.Query(text)
		if query.Has(link.HintParam) != want.Has(link.HintParam) || query.Get(link.HintParam) != want.Get(link.HintParam) {
			t.Errorf("%q has %q, want %q", text, query.Get(link.HintParam), want[link.HintParam])
		}
	})
}
