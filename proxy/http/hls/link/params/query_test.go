package params_test

import (
	"net/url"
	"testing"

	"srsx/proxy/http/hls/link/params"
)

func FuzzQueryReadsAsNetURL(f *testing.F) {
	for _, seed := range []string{"", "srsx", "a=srsx", "srsxrun=1&srsx=a+b%21&srsx=c", "%73rsx=1", "srsx=%&srsx=2", "srsx=1;a&&srsx=="} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		text = text[:min(len(text), 8<<10)] // net/url limits the number of parameters
		want, _ := url.ParseQuery(text)

		query := params.Query(text)
		if query.Has(params.Hint) != want.Has(params.Hint) || query.Get(params.Hint) != want.Get(params.Hint) {
			t.Errorf("%q has %q, want %q", text, query.Get(params.Hint), want[params.Hint])
		}
	})
}
