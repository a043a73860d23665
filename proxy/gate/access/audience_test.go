package access_test

import (
	"testing"

	"srsx/proxy/gate/access"
)

func TestAudienceOfAStream(t *testing.T) {
	studio := access.Rule{From: from("10.0.0.0/8")}
	banned := access.Rule{From: from("203.0.113.0/24"), Deny: true}
	keyed := access.Rule{Match: match("live/cam"), Keys: []string{"k"}}
	other := access.Rule{Match: match("paid/*"), Keys: []string{"k"}}
	for name, c := range map[string]struct {
		rules []access.Rule
		want  access.Audience
	}{
		"no rules":                {nil, access.Everyone},
		"beside a guarded stream": {[]access.Rule{other, {}}, access.Everyone},
		"a key":                   {[]access.Rule{keyed, {}}, access.Guests},
		"a key, or the studio":    {[]access.Rule{studio, keyed}, access.Guests},
		"only the studio":         {[]access.Rule{studio}, access.SomeNetworks},
		"all but one network":     {[]access.Rule{banned, {}}, access.SomeNetworks},
	} {
		if got := access.New(access.Config{Play: c.rules}, access.Peers{}).Audience(play("live/cam").Stream); got != c.want {
			t.Errorf("%s: audience %d; want %d", name, got, c.want)
		}
	}
}
