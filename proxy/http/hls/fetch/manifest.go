package fetch

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/mpd"
)

// A DASH manifest gets no links, so its viewers ask for files by name. Those open while a manifest of the present show
// lists them. An origin keeps the last show's manifest, and replaces it when the next one has a segment.

// manifests are the last two versions that an origin has sent in a show. A viewer may still have the older one.
type manifests struct {
	show     show.ID
	versions []*mpd.Manifest // the latest first; read only
}

func (p *Poll) isGuardedManifest() bool {
	return p.ShowRef != route.ShowRef{} && link.IsManifest(p.File.Path)
}

// publicationOf returns a word that stays the same while an origin has one publisher, and afterwards.
func publicationOf(m *mpd.Manifest) string {
	if m.Start == "" {
		return strconv.FormatUint(uint64(m.Sum), 10)
	}

	return fmt.Sprintf("%x", Digest(m.Start))
}

// takeManifest reports whether a manifest is of the show, and then opens its files.
func (s *period) takeManifest(ctx context.Context, text []byte) bool {
	m := mpd.Parse(text)
	known := s.fetcher.manifestsOf(s.stream, s.origin, s.ID)

	isKnown := len(known) > 0 && publicationOf(known[0]) == publicationOf(m)
	isRecording := !mpd.IsLive(text) && !s.isOwn()
	if !isKnown && !isRecording && !m.GoesByClock() && !s.Began.IsZero() && !s.isNew(ctx, m) {
		return false
	}

	if !slices.ContainsFunc(known, func(other *mpd.Manifest) bool { return other.Sum == m.Sum }) {
		versions := append([]*mpd.Manifest{m}, known[:min(len(known), 1)]...)
		s.fetcher.manifests.Add(Digest(s.stream.String(), string(s.origin.ID)), manifests{s.ID, versions})
	}

	return true
}

// isNew reports whether the origin has written a manifest since the show began.
func (s *period) isNew(ctx context.Context, m *mpd.Manifest) bool {
	if before := s.note(ctx); before != "" && before != publicationOf(m) {
		return true
	}
	if time.Since(s.Began) < closingTime {
		return false
	}

	first, wasSeen, _ := s.fetcher.leftovers.PeekOrAdd(s.key(), boundary{playlistEnd: playlistEnd{last: m.Sum}})

	return wasSeen && first.last != m.Sum
}

func (f *Fetcher) manifestsOf(stream lb.Stream, origin lb.Origin, id show.ID) []*mpd.Manifest {
	known, _ := f.manifests.Get(Digest(stream.String(), string(origin.ID)))
	if known.show != id {
		return nil
	}

	return known.versions
}
