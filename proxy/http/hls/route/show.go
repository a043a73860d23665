package route

import (
	"slices"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/http1"
)

// ShowField names the show of a response to an edge, which may be outside the cluster; see [show.Show.String].
// In a request, it says that the edge checks shows.
const ShowField = "X-Srsx-Show"

// ShowRef leads to the shows that a file may belong to. The zero value leads to none.
type ShowRef struct {
	stream lb.Stream
	listed show.ID // in the link of a segment, whose name may no longer tell its stream
}

// Stream returns the stream of those shows. It is zero for the link of a segment, and for a file that is not guarded.
func (of ShowRef) Stream() lb.Stream { return of.stream }

// LatestShow returns the latest of those shows, which may be zero.
func (s *Streams) LatestShow(of ShowRef) show.Show {
	freeze.Await()

	if of.stream.IsZero() {
		return s.Shows.Find(of.listed)
	}

	latest := s.Shows.RecordOf(of.stream)
	latest.IsOver = latest.IsOver && (!s.IsPublished(of.stream) || latest.Phase == show.Closed)

	return latest.Show
}

// HasShow reports whether a show of a stream is known, even one that is over.
func (s *Streams) HasShow(stream lb.Stream) bool { return s.Shows.Latest(stream) != show.Show{} }

// TakeShow returns the show of a response, and removes [ShowField]. Call it after the response has arrived: the
// next show may have begun during the request.
func (s *Streams) TakeShow(response *http1.Response, of ShowRef) show.Show {
	named := response.Header.Get(ShowField)
	if named == "" {
		return s.LatestShow(of)
	}

	response.Header.Del(ShowField)

	return show.Parse(named)
}

// ShowRefOf leads to the shows of a file that comes from the stream source.
func (r *File) ShowRefOf(source lb.Stream) ShowRef {
	if !r.IsPlaylist && r.Hint.Show != "" {
		return ShowRef{listed: r.Hint.Show}
	}

	return ShowRef{stream: r.streamWithShows(source)}
}

// streamWithShows returns source, unless the origin makes that from the stream which lists it, or has the files of
// another stream at this address.
func (r *File) streamWithShows(source lb.Stream) lb.Stream {
	s := r.streams
	if s.Shows == nil || s.HasShow(source) {
		return source
	}

	candidates := []lb.Stream{r.Stream}
	if !s.IsPublished(r.Stream) {
		play := r.PlayByName()
		candidates = slices.Concat(candidates, play.Aliases, play.Forms, s.Namesakes(r.Stream), s.InOtherApps(r.Stream))
	}

	at := slices.IndexFunc(candidates, s.HasShow)
	if at < 0 {
		return source
	}

	return candidates[at]
}
