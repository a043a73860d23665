package lb_test

import (
	"errors"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/test/kit/proxytest"
)

func listOf(entry string, count int) []byte {
	return []byte("[" + strings.Repeat(entry+",", count) + entry + "]")
}

func TestDecodeJSONRefusesManySmallValuesCheaply(t *testing.T) {
	for _, entry := range []string{`{}`, `[]`, `0`, `""`, `"\\"`, `{"":0}`} {
		text := listOf(entry, 1<<20)
		proxytest.AllocatesAtMost(t, 1<<20, func() {
			if err := lb.DecodeJSON(text, new(any)); !errors.Is(err, lb.ErrTooLarge) {
				t.Errorf("a list of %s: %v; want ErrTooLarge", entry, err)
			}
		})
	}
}

func TestDecodeJSONTakesLongListsAndAnyString(t *testing.T) {
	const stream = `{"id":"vid-0123456","name":"cam","vhost":"vid-0123456","app":"live","tcUrl":"rtmp://h/live","url":"/live/cam",` +
		`"live_ms":1,"clients":1,"frames":1,"send_bytes":1,"recv_bytes":1,"kbps":{"recv_30s":1,"send_30s":1},` +
		`"publish":{"active":true,"cid":"01234567"},"video":{"codec":"HEVC","profile":"Main","level":"4","width":1,"height":1},` +
		`"audio":{"codec":"AAC","sample_rate":44100,"channel":2,"profile":"LC"}}`
	for name, text := range map[string][]byte{
		"25,000 streams":       listOf(stream, 25_000),
		"brackets in a string": listOf(`"\"`+strings.Repeat("{[,", 1<<20)+`"`, 1),
	} {
		if err := lb.DecodeJSON(text, new([]any)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
