package store

import (
	"encoding/json"
	"maps"
	"slices"

	"srsx/lb"
	"srsx/proxy/http/hls/route"
)

// maxHandedOver bounds the files that a hot restart passes on, in bytes. Viewers wait meanwhile.
const maxHandedOver = 32 << 20

type handedFile struct {
	fileKey

	ContentType string `json:"content_type"`
	Body        []byte `json:"body"`
}

// Save returns the newest files that the process after this one could not download again.
func (s *Store) Save() []byte {
	s.mu.Lock()
	files := slices.SortedFunc(maps.Values(s.files), func(a, b *File) int { return b.Created.Compare(a.Created) })
	s.mu.Unlock()

	var handed []handedFile
	room := int64(maxHandedOver)
	for _, f := range files {
		_, origin, _ := s.Streams.Finder.Lookup(f.Stream)
		canBeDownloaded := !f.IsOrphan() && route.FingerprintOf(origin) == f.key.Origin
		if canBeDownloaded || f.isOfEarlierShow() {
			continue
		}

		item, isComplete := s.Cache.find(f.item)
		if !isComplete {
			continue
		}

		room -= item.Size()
		if room >= 0 {
			handed = append(handed, handedFile{f.key, f.Header.Get("Content-Type"), ReadAll(s.ctx, item)})
		}

		item.Release()
	}

	state, _ := json.Marshal(handed) // cannot fail

	return state
}

// Load restores the result of Save. It ignores invalid data.
func (s *Store) Load(state []byte) {
	var handed []handedFile
	err := json.Unmarshal(state, &handed)
	if err != nil {
		return
	}

	for _, f := range slices.Backward(handed) {
		s.put(f.fileKey, lb.Stream{}, f.ContentType, f.Body)
	}
}
