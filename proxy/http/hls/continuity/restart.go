package continuity

import (
	"encoding/json"
	"time"

	"srsx/proxy/gate/show"
	"srsx/proxy/media/m3u8"
)

// maxSavedViews bounds the last playlists that a hot restart passes on, in bytes by [window.size].
const maxSavedViews = 32 << 20

// savedPlaylist is a playlist in a hot restart.
type savedPlaylist struct {
	report

	Views map[string]savedView `json:"views,omitempty"` // by audience
	Label Label                `json:"label,omitzero"`
}

type savedView struct {
	Window *window       `json:"window"`
	Age    time.Duration `json:"age"`
}

// Save returns the numbers and the last playlists, for the process that takes over from this one. It
// needs those playlists if a stream is changing origins just then.
func (t *Tracker) Save() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[string]savedPlaylist, len(t.playlists))
	room := maxSavedViews
	for name, p := range t.playlists {
		saved := savedPlaylist{report: p.report(""), Views: make(map[string]savedView)}
		p.mu.Lock()
		saved.Label = p.label
		for audience, v := range p.views {
			if size := v.size(); t.holds(v) && size <= min(room, maxShared) {
				room -= size
				saved.Views[audience] = savedView{v.window, time.Since(v.seen)}
			}
		}
		p.mu.Unlock()
		all[name] = saved
	}
	text, _ := json.Marshal(all) // cannot fail
	return text
}

// Load restores the result of Save. It ignores invalid data.
func (t *Tracker) Load(text []byte) {
	var all map[string]savedPlaylist
	err := json.Unmarshal(text, &all)
	if err != nil {
		return
	}
	for name, saved := range all {
		p := t.add(name)
		if p == nil {
			return
		}
		t.adopt(p, Request{}, "", saved.report)
		t.SetLabel(Request{Playlist: name}, saved.Label)
		for audience, v := range saved.Views {
			t.adopt(p, Request{}, audience, report{Numbering: saved.Numbering, Window: v.Window, Age: v.Age, WatchAge: saved.WatchAge})
		}
	}
}

// Label is what an edge has put into the links of a playlist's last version. The tracker holds it because links
// must stay the same (RFC 8216 section 6.2.1), also after a failed request and a hot restart.
type Label struct {
	Run   string       `json:"run"`
	Media m3u8.Summary `json:"media"`
	At    time.Time    `json:"at"`
	Show  show.Show    `json:"show,omitzero"`
}

// SetLabel does nothing for a playlist that is not tracked.
func (t *Tracker) SetLabel(r Request, label Label) {
	p := t.lock(&r)
	defer p.mu.Unlock()

	p.label = label
}
