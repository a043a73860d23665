package hls

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"hash/maphash"
	"io"
	"net/url"
	"strings"

	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/http1"
)

// Viewers behind one address have separate sessions as far as their requests tell them apart: by the
// viewer's id, by the user agent, and by the id of a playback, which Apple's players and some origins make.
// None of these is proof of anything, so they decide only which session counts a request.
//
// Only a viewer with an id gets links that carry it. The links of all others stay the same for
// everyone, so that caches can share segments. A segment that could be for several viewers counts for the
// one that has loaded its playlist last.

// maxViewersPerAddress bounds the sessions of one address and stream. Further viewers share them.
const maxViewersPerAddress = 1024

// marks are the hashes of what tells viewers apart. Zero means that the request has no such value.
type marks struct {
	id       uint64
	agent    uint32
	playback uint32
	key      uint64 // of a stream key or preview, so that its revocation ends this viewer's session and no other
}

// visitor says which session at an address a request belongs to. The zero value takes any.
type visitor struct {
	marks

	mayOpen     bool // a further session, if none has its marks
	isPlaylist  bool
	followsLink bool // so it does not start a playback
}

// fit returns how well a session fits, from 0 for not at all. The caller holds sessionTable.mu.
func (v visitor) fit(s *session) int {
	switch {
	case !v.mayOpen:
		return v.likeness(s)
	case s.marks.id != v.id, s.marks.agent != v.agent:
		return 0
	case v.isPlaylist && s.marks.key != v.key:
		return 0
	case v.playback == 0 && v.followsLink:
		return v.likeness(s)
	case s.marks.playback == v.playback:
		return 2
	case s.marks.playback == 0 && s.isOpened(): // the origin has named the playback in its first answer
		return 1
	default:
		return 0
	}
}

// likeness ranks the sessions for a request that must take one of them. It is at least 1.
func (v visitor) likeness(s *session) int {
	rank := 1
	if s.isOpened() { // one that is still opening may be refused
		rank += 8
	}
	if s.marks.id == v.id {
		rank += 4
	}
	if s.marks.agent == v.agent {
		rank += 2
	}
	if v.playback != 0 && s.marks.playback == v.playback {
		rank++
	}
	return rank
}

// choose returns the session in a list that fits best, the earlier of equals. nil means that the visitor
// needs a new one.
func (v visitor) choose(first *session) (best *session) {
	bestFit := 0
	count := 0
	for s := first; s != nil; s = s.next {
		count++
		fit := v.fit(s)
		if fit > bestFit {
			best = s
			bestFit = fit
		}
	}
	if best == nil && count >= maxViewersPerAddress {
		return visitor{marks: v.marks}.choose(first)
	}
	return best
}

// isFromPeer reports whether the client is another peer, which counts its viewers itself.
func (r *request) isFromPeer() bool { return r.Header.Get(hop.Header) != "" }

// findViewerID returns the id in the request's own parameters or in its link, or "".
func (r *request) findViewerID() string {
	parameter := r.server.config.ViewerID
	if !parameter.IsSet() || r.isFromPeer() {
		return ""
	}
	return cmp.Or(parameter.Find(r.URL.RawQuery), parameter.Clean(r.params.Get(paramViewer)))
}

// visitor describes the request for the table of viewers.
func (r *request) visitor() visitor {
	hash := func(text string) uint64 {
		if text == "" {
			return 0
		}
		return maphash.String(r.server.seed, text)
	}
	// Without a fresh link, only a playlist's own address has the token that a new session needs.
	isEntry := r.isPlaylist && !r.hinted
	canBeAdmitted := isEntry || r.hint.fresh || !r.server.config.Guarded()
	if r.isFromPeer() { // one session for its pull, which no viewer on its host shares
		return visitor{marks: marks{agent: uint32(hash(hop.Header))}, mayOpen: r.isPlaylist && canBeAdmitted}
	}

	namesViewer := r.isPlaylist || r.viewerID != ""
	return visitor{
		marks:       marks{id: hash(r.viewerID), key: hash(r.revocable()), agent: uint32(hash(r.UserAgent())), playback: uint32(hash(r.playback()))},
		mayOpen:     namesViewer && canBeAdmitted,
		isPlaylist:  r.isPlaylist,
		followsLink: !isEntry,
	}
}

// playback returns the id that the player or the origin has given to this playback, or "".
func (r *request) playback() string {
	id := cmp.Or(r.Header.Get("X-Playback-Session-Id"), r.params.Get(mediamtx.SessionParameter))
	// SRS makes another context for each rendition, and one viewer may play two at once.
	if id == "" && r.params.Has(paramContext) && isOwnFile(r.stream, r.URL.Path) {
		return r.params.Get(paramContext)
	}
	return id
}

// viewerTag returns the parameter that the viewer's links get, with its separator, or "".
func (r *request) viewerTag() string {
	if r.viewerID == "" {
		return ""
	}
	return "&" + paramViewer + "=" + strings.ReplaceAll(url.QueryEscape(r.viewerID), "+", "%20")
}

// appendTagged appends a line of a playlist, with tag at the end of each query that has a hint.
func appendTagged(to, line []byte, tag string) []byte {
	for {
		at := bytes.Index(line, []byte(paramHint+"="))
		if at < 0 {
			return append(to, line...)
		}
		end := len(line)
		length := bytes.IndexAny(line[at:], "\"# \t\r\n")
		if length >= 0 {
			end = at + length
		}
		to = append(to, line[:end]...)
		if bytes.Contains(line[:end], []byte("?")) {
			to = append(to, tag...)
		}
		line = line[end:]
	}
}

// sendTagged sends a rewritten playlist with a tag in its links.
func sendTagged(w *http1.Writer, playlist *bufio.Reader, tag string) error {
	for {
		line, readErr := playlist.ReadBytes('\n')
		_, err := w.Write(appendTagged(w.AvailableBuffer(), line, tag))
		switch {
		case err != nil, errors.Is(readErr, io.EOF):
			return err
		case readErr != nil:
			return readErr
		}
	}
}
