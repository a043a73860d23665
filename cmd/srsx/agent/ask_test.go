package agent

import (
	"context"
	"iter"
	"maps"
	"strings"
	"testing"
	"time"

	"srsx/lb"
)

// echoGroup is a group of that many peers. Its answer says which of them were asked.
type echoGroup int

func (g echoGroup) size() int { return int(g) }

func (g echoGroup) AskEach(ctx context.Context, request []byte) iter.Seq2[string, []byte] {
	return g.AskSome(ctx, []string{"all"}, request)
}

func (echoGroup) AskSome(_ context.Context, ids []string, _ []byte) iter.Seq2[string, []byte] {
	return maps.All(map[string][]byte{"silent": nil, "peer": []byte(strings.Join(ids, " "))})
}

func (echoGroup) AskOne(_ context.Context, id string, _ []byte) []byte { return []byte(id) }

func TestQuestionGoesToTheHoldersOnlyInALargeGroup(t *testing.T) {
	cam := []lb.Stream{{Name: "cam"}}
	for name, c := range map[string]struct {
		size     echoGroup
		about    []lb.Stream
		complete bool
		want     string
	}{
		"large":           {maxBroadcast + 1, cam, true, "cam 1h0m0s"},
		"small":           {maxBroadcast, cam, true, "all"},
		"no stream":       {maxBroadcast + 1, nil, true, "all"},
		"unknown holders": {maxBroadcast + 1, cam, false, "all"},
	} {
		a := asker{group: c.size, memory: time.Hour, holders: func(within time.Duration, streams ...lb.Stream) ([]string, bool) {
			return []string{streams[0].Name, within.String()}, c.complete
		}}
		if got := string(a.first(t.Context(), nil, c.about...)); got != c.want {
			t.Errorf("%s: the question went to %q; want %q", name, got, c.want)
		}
	}
}
