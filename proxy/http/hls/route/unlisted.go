package route

import (
	"errors"
	"regexp"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/owner"
	"srsx/proxy/http/hls/link"
)

// An unlisted file has no valid hint, and maybe no placed stream: a recording, or a segment whose
// playlist came from another edge. Only its name tells its stream.

var (
	// recordingName matches the variables [timestamp] and [15].[04].[05].[999] of SRS's dvr_path. No live
	// stream is expected to have such a name.
	recordingName = regexp.MustCompile(`(\.\d{13}|\d\d\.\d\d\.\d\d\.\d{3})\.(flv|mp4)$`)
	// dashName matches the names that SRS and FFmpeg give to the files in a stream's folder.
	dashName = regexp.MustCompile(`^(video|audio|init|chunk)[-_]`)
)

// identifyUnlisted has the last word on a file without a hint. err is the result of the placements.
func (r *File) identifyUnlisted(err error) error {
	s := r.streams
	named, nameErr := r.Named()
	if nameErr != nil {
		return err
	}
	file := r.URL.Path
	isUpgrade := r.Header.Get("Upgrade") != ""
	r.IsRecording = recordingName.MatchString(file) && !isUpgrade && !s.IsPublished(named.Stream)
	isSegment := errors.Is(err, ErrNoSegment) || (errors.Is(err, ErrNotHLS) && r.cannotBeLive(named))
	_, isPlaced := s.guessStream(named)

	if !r.IsRecording && !isSegment {
		return err
	}

	mayExist := r.IsRecording || s.HasCache || isPlaced || link.MayBeRecording(file)
	if !mayExist {
		return ErrNoSegment
	}

	r.Stream = s.ownerOfSegment(named)
	return nil
}

// cannotBeLive reports whether a name with the extension of a live stream is surely a segment's.
func (r *File) cannotBeLive(named identify.Target) bool {
	if link.KindOf(r.URL.Path) != link.LiveOrSegment {
		return false
	}
	hasForeignHint := r.Params.Has(link.HintParam) && link.SeriesOf(r.URL.Path).Numbered // a peer with another key has listed it
	if r.IsFile || hasForeignHint || !named.Folder.IsZero() {
		return true
	}

	// Between two shows a stream may have no placement, and its origin would send an old segment as a live stream.
	s := r.streams
	if !r.HasGuard || s.IsPublished(named.Stream) {
		return false
	}

	stream := s.ownerOfSegment(named)

	return stream != named.Stream && s.HasShow(stream) && !s.HasShow(named.Stream)
}

// IsStored reports whether the gate must find the owner of the file, because it may outlast its stream.
func (r *File) IsStored() bool {
	if r.isStatic || r.IsFile {
		return true
	}
	if r.IsPlaylist {
		return false
	}

	named, _ := r.Named()

	return named.Folder.IsZero() // else it is a segment of MediaMTX
}

// isNamedAsSegment reports whether the name ends with a number, or is that of a map. SRS's [timestamp] does not count.
func (r *File) isNamedAsSegment() bool {
	file := r.URL.Path

	return (link.SeriesOf(file).Numbered || link.IsInit(file)) && !link.MayBeRecording(file) && owner.StartOf(file).UnixMilli() == 0
}

// guardRecording widens the request for a recording to the vhosts that may have made it.
func (r *File) guardRecording(play proxy.Request, named identify.Target) proxy.Request {
	s := r.streams
	if !link.MayBeRecording(r.URL.Path) || !named.Folder.IsZero() || r.isStatic {
		return play
	}

	_, isPlaced := s.guessStream(named)
	mayBeSegment := isPlaced && !recordingName.MatchString(r.URL.Path)

	namesVHost := strings.HasPrefix(r.URL.Path, "/"+play.Stream.VHost+"/")
	if namesVHost || mayBeSegment || s.IsPublished(play.Stream) {
		return play
	}

	for _, vhost := range append(s.VHosts.Listed(), lb.DefaultVHost) { // by default they share a folder
		if vhost != play.Stream.VHost {
			play.Forms = append(play.Forms, lb.Stream{VHost: vhost, App: play.Stream.App, Name: play.Stream.Name})
		}
	}
	return play
}
