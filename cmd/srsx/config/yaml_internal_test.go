package config

import (
	"cmp"
	"errors"
	"testing"
)

func FuzzYAML(f *testing.F) {
	f.Add("x-a: &a {weight: 1, rtmp: [h:1]}\norigins:\n- <<: [*a]\n  id: !!str 007\n---\ntoken: |\n  a\nhooks: {timeout: 1 s}\n")
	keys := fileKeys()
	f.Fuzz(func(t *testing.T, text string) {
		file := configFile{settings: make(map[string]given), keys: keys, config: &Config{places: make(places)}}
		documents, err := parseYAML(text)
		for _, document := range documents {
			err = cmp.Or(err, file.readDocument(document))
		}
		if _, located := errors.AsType[lineError](err); err != nil && !located {
			t.Errorf("no line in %v", err)
		}
	})
}
