package store_test

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/store"
	"srsx/test/kit/proxytest"
)

type header string

func (h header) Size() int { return len(h) }

func TestKeysAndMetadataCountTowardsTheSize(t *testing.T) {
	const size, large = 1 << 20, 60 << 10
	for name, sizes := range map[string]struct{ key, header int }{"keys": {large, 0}, "metadata": {0, large}} {
		t.Run(name, func(t *testing.T) {
			c := store.NewCache(store.Space{Size: size})
			defer c.Close()
			proxytest.RetainsAtMost(t, 4*size, c, func() {
				for n := range 200 { // three times the limit
					key := strconv.Itoa(n) + strings.Repeat("k", sizes.key)
					i, _ := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, key, func(_ context.Context, i *store.Item, _ any) error {
						return i.Begin(header(strings.Repeat("h", sizes.header)), 0, time.Hour)
					})
					if _, err := i.Wait(t.Context()); err != nil {
						t.Fatal(err)
					}
					i.Release()
				}
			})
		})
	}
}
