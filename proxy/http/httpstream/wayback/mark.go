// Package wayback lets an HLS viewer outlive the edge to which it was redirected. See ADR 0061.
//
// A player forgets the address that has redirected it, but keeps the links of a master playlist. So the edge answers
// with a master whose links lead back to that address, which redirects each reload to an edge that serves.
package wayback

import (
	"encoding/base64"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

const parameter = "srsx_way="

// Step says where a viewer is on its way. Players keep these words for hours: do not change them.
type Step string

// The steps at an edge.
const (
	Sent    Step = "sent"    // from the address in Base
	Guessed Step = "guessed" // the same, but a load balancer may have changed that address
	Movable Step = "movable" // it has spare links, and takes one if the edge refuses it
	Staying Step = "staying" // it has spare links, but may not use them
	Led     Step = "led"     // by its only link, from the address in Base
	Moved   Step = "moved"   // by a spare link, from the address in Base
)

// The steps at the address that redirects. Base is the viewer's first edge.
const (
	Back  Step = "back"  // its only link
	Spare Step = "spare" // after that edge has failed
)

// Mark is a parameter of a playlist's address. Any client can write one, so an edge must check it with [Key.Check].
type Mark struct {
	Step Step
	Base string // scheme://host:port
	ID   string // tells viewers apart

	proof string // see [Key.Sign]
}

var baseURL = regexp.MustCompile(`^https?://[\w.:\[\]-]{1,260}$`)

// AddTo returns a URI with the mark.
func (m Mark) AddTo(uri string) string {
	separator := "?"
	if strings.Contains(uri, "?") {
		separator = "&"
	}

	text := strings.Join([]string{string(m.Step), base64.RawURLEncoding.EncodeToString([]byte(m.Base)), m.ID, m.proof}, "~")

	return uri + separator + parameter + strings.TrimRight(text, "~")
}

// Returns reports whether the viewer has come back to the address that redirects.
func (m Mark) Returns() bool { return m.Step == Back || m.Step == Spare }

// Onward returns the mark with which the address base redirects a viewer that has come back.
func (m Mark) Onward(base string) Mark {
	if m.Step == Back {
		return Mark{Step: Led, Base: base, ID: m.ID}
	}

	return Mark{Step: Moved, Base: base, ID: m.ID}
}

// HasReturned reports whether the mark is one of [Mark.Onward].
func (m Mark) HasReturned() bool { return m.Step == Led || m.Step == Moved }

// Undo returns the link that has led such a viewer to an edge. Shaka Player has replaced it by the edge's address.
func (m Mark) Undo(r *http.Request, edge string) string {
	back := Mark{Step: Spare, Base: edge, ID: m.ID}
	if m.Step == Led {
		back.Step = Back
	}

	return back.AddTo(m.Base + r.URL.RequestURI())
}

// Take removes the mark from a request, so that origins, hooks and caches see the viewer's own query. It
// returns the zero value if there is none, or the request is for no playlist.
func Take(r *http.Request) (m Mark) {
	if !strings.Contains(r.URL.RawQuery, parameter) {
		return m
	}

	own := slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), func(pair string) bool {
		text, isMark := strings.CutPrefix(pair, parameter)
		if isMark && IsPlaylist(r) {
			m = parse(text)
		}

		return isMark
	})
	r.URL.RawQuery = strings.Join(own, "&")

	return m
}

// IsPlaylist reports whether a request fetches a playlist.
func IsPlaylist(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, ".m3u8")
}

func parse(text string) Mark {
	step, rest, _ := strings.Cut(text, "~")
	encoded, rest, _ := strings.Cut(rest, "~")
	id, proof, _ := strings.Cut(rest, "~")

	base, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || !baseURL.Match(base) {
		base = nil
	}

	return Mark{Step: Step(step), Base: string(base), ID: id, proof: proof}
}
