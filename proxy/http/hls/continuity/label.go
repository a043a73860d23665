package continuity

import (
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/session/show"
)

// Label is what an edge has put into the links of a playlist's last version. The tracker holds it because links
// must stay the same (RFC 8216 section 6.2.1), also after a failed request and a hot restart.
type Label struct {
	Run   string       `json:"run"`
	Media m3u8.Summary `json:"media"`
	At    time.Time    `json:"at"`
	Show  show.Show    `json:"show,omitzero"`
}

// Label returns the last value of SetLabel, or zero.
func (t *Tracker) Label(r Request) Label {
	p := t.find(r.Playlist)
	if p == nil {
		return Label{}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	return p.label
}

// SetLabel does nothing for a playlist that is not tracked.
func (t *Tracker) SetLabel(r Request, label Label) {
	p := t.find(r.Playlist)
	if p == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.label = label
}
