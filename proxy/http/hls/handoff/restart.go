package handoff

import (
	"encoding/json"

	"srsx/proxy/origin/fingerprint"
)

// maxHandedOver bounds the saved segments that a hot restart passes on, in bytes. Viewers wait meanwhile.
const maxHandedOver = 32 << 20

type handedSegment struct {
	Origin      fingerprint.Full `json:"origin"`
	VHost       string           `json:"vhost"`
	Path        string           `json:"path"`
	Query       string           `json:"query"`
	ContentType string           `json:"content_type"`
	Body        []byte           `json:"body"`
}

// Save returns the newest saved segments, for the process that takes over from this one.
func (m *Manager) Save() []byte {
	var handed []handedSegment
	size := 0
	for _, f := range m.saved.newestFirst() {
		size += len(f.Body)
		if size > maxHandedOver {
			break
		}
		handed = append(handed, handedSegment{f.key.origin, f.key.vhost, f.key.path, f.key.query, f.ContentType, f.Body})
	}

	state, _ := json.Marshal(handed) // cannot fail
	return state
}

// Load restores the result of Save. It ignores invalid data.
func (m *Manager) Load(state []byte) {
	var handed []handedSegment
	err := json.Unmarshal(state, &handed)
	if err != nil {
		return
	}

	for _, f := range handed {
		size := int64(len(f.Body))
		key := savedKey{f.Origin, f.VHost, f.Path, f.Query}
		fits := m.saved.reserve(size, savedLimit())
		if fits {
			m.saved.put(Segment{key: key, Body: f.Body, size: size, ContentType: f.ContentType})
		}
	}
}
