package access_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/gate/streamkey"
	"srsx/test/kit/grouptest"
)

func TestCompareNamesWhatOpens(t *testing.T) {
	view := func(rules ...access.Rule) access.View {
		return access.NewView(access.Config{Play: append(rules, access.Rule{})}, hook.Config{}, nil, streamkey.Keys{})
	}
	hooked := access.NewView(access.Config{}, hook.Config{OnPlay: []string{"http://a.example"}}, nil, streamkey.Keys{})
	paid := access.Rule{Match: match("paid/*"), Keys: []string{"k"}}
	trailers := access.Rule{Match: match("*/trailer")}

	for want, views := range map[string][2]access.View{
		"paid/* to play (":               {view(paid), view()},
		"paid/trailer to play":           {view(paid, trailers), view(trailers, paid)},
		"paid/* to play from 10.0.0.0/8": {view(paid), view(access.Rule{From: from("10.0.0.0/8")}, paid)},
		"paid/* to play for":             {view(paid), view(access.Rule{Match: paid.Match, Keys: []string{"k", "l"}})},
		"all streams":                    {hooked, view()},
	} {
		there := access.Compare(views[0], views[1], nil)
		back := access.Compare(views[1], views[0], nil)
		lines := slices.Concat(there.Opens, there.Closes, back.Opens, back.Closes)
		if len(lines) != 2 || !strings.HasPrefix(lines[0], "opens "+want) || !strings.HasPrefix(lines[1], "closes "+want) {
			t.Errorf("a change and its reverse say %q; want that %s opens and closes", lines, want)
		}
	}
}

func TestUnmatchedFindsSlipsAndNothingElse(t *testing.T) {
	earlier := []access.Rule{{Match: match("free/*")}, {Match: match("*"), From: from("10.0.0.0/8")}}
	for want, patterns := range [][]string{
		{"paid/*", "*", "*/hd", "live/cam.*", "a.example/*", "live/c++", "live/käse"},
		{"~^paid/.+$", "paid/[a-z]*", "{a,b}/*", "a/*,b/*", "paid/.*", "paid/:name", "paid/*.m3u8", "a.example:80/a/*", "paid/\u200b*", "free/a*"},
	} {
		for _, pattern := range patterns {
			config := access.Config{Play: append(slices.Clone(earlier), access.Rule{Match: match(pattern), Deny: true})}
			if got := config.Unmatched(); len(got) != want {
				t.Errorf("%s: %q; want %d findings", pattern, got, want)
			}
		}
	}
}

func TestPreviewFollowsTheTokenOfAnotherPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := access.Peers{PreviewKey: func() [32]byte { return [32]byte{1} }}
		groups := grouptest.Mesh("issuer", "other")
		peers.Group = groups[0]
		issuer := access.New(access.Config{}, peers)
		issuer.SetTokens([]string{"t"}, nil)
		peers.Group = groups[1]
		g := access.New(access.Config{Play: []access.Rule{{Deny: true}}}, peers)

		viewer := play("live/cam?" + issuer.SignPreview(play("live/cam").Stream, time.Now().Add(time.Hour), "t"))
		grant, err := g.Check(viewer)
		if err != nil || g.Recheck(grant, false) != nil {
			t.Fatalf("Check = %v, %v; want a grant that holds", grant, err)
		}

		issuer.SetTokens(nil, []string{"t"})
		time.Sleep(access.TokenInterval)
		expect(t, g, viewer, "was removed")
		if g.Recheck(grant, false) == nil {
			t.Error("the grant outlives its token")
		}
	})
}
