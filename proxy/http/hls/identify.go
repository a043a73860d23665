package hls

import (
	"errors"
	"net/http"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/http1"
)

var (
	errNotHLS    = errors.New("not an HLS request")
	errNoSegment = proxy.Refusal{Status: http.StatusNotFound, Reason: "no stream has this segment"}

	errUnknownOwner = proxy.Refusal{
		Status: http.StatusForbidden, Reason: "ambiguous address: the name of this recording does not tell its stream",
	}
)

// fileKind is what a file's extension says about it.
type fileKind int

const (
	unknownFile fileKind = iota
	playlistFile
	segmentFile
	liveFile
	liveOrSegmentFile
)

func kindOf(file string) fileKind {
	switch strings.ToLower(path.Ext(file)) {
	case ".m3u8", ".mpd":
		return playlistFile
	case ".m4s", ".mp4", ".m4a", ".m4v", ".cmfv", ".cmfa", ".ac3", ".ec3", ".key", ".vtt", ".webvtt":
		return segmentFile
	case ".flv":
		return liveFile
	case ".ts", ".aac", ".mp3":
		return liveOrSegmentFile
	default:
		return unknownFile
	}
}

// identify finds the request's stream. A hint names it, whatever the file is called. Without
// one, the name and the placements decide.
func (r *request) identify() error {
	s := r.server
	kind := kindOf(r.URL.Path)
	r.isPlaylist = kind == playlistFile
	r.hint, r.hinted = r.readHint()
	switch {
	case kind == liveFile, kind == unknownFile && !r.hinted:
		return errNotHLS
	case r.hinted:
		r.stream = r.hint.stream
		return nil
	}
	named, err := r.named()
	if r.isPlaylist {
		if err == nil {
			r.stream = r.playByName().Stream
		}
		return err
	}
	found := false
	if err == nil {
		r.stream, found = s.guessStream(named)
	}
	mayBeLive := kind == liveOrSegmentFile && !r.params.Has(paramContext)
	switch {
	case mayBeLive && !found, mayBeLive && s.isPlaced(named.Stream):
		return errNotHLS
	case !found:
		return errNoSegment
	}
	return nil
}

// named reads the request's URL as the address of a stream, once. Do not change the result's slices.
func (r *request) named() (identify.Target, error) {
	if !r.hasTarget {
		r.target, r.targetErr = r.server.config.VHosts.Identify(identify.HTTP{Host: r.Host, URL: r.URL})
		r.hasTarget = true
	}
	return r.target, r.targetErr
}

// StreamOf returns the stream that a request is for, be it HLS or live; zero: none.
func (s *Server) StreamOf(from *http1.Request) lb.Stream {
	r := s.newRequest(from)
	err := r.identify()
	if err == nil || kindOf(r.URL.Path) == unknownFile {
		return r.stream
	}
	named, _ := r.named() // an error leaves zero
	return named.Stream
}

// readingsOf returns the names that a path may stand for. The first folder may be a mount point.
func readingsOf(named identify.Target) []lb.Stream {
	readings := []lb.Stream{named.Stream}
	if named.MayDecode {
		readings = append(readings, identify.Decoded(named.Stream))
	}
	if named.Written.App != named.Stream.App {
		readings = append(readings, named.Written)
	}
	if _, app, nested := strings.Cut(named.Stream.App, "/"); nested {
		readings = append(readings, lb.Stream{VHost: named.Stream.VHost, App: app, Name: named.Stream.Name})
	}
	return readings
}

// guessStream finds the placed stream of a segment by each reading of its path.
func (s *Server) guessStream(named identify.Target) (lb.Stream, bool) {
	if !named.Folder.IsZero() {
		return named.Folder, s.isPlaced(named.Folder)
	}
	for _, reading := range readingsOf(named) {
		if stream, found := s.streamOfSegment(reading); found {
			return stream, true
		}
	}
	return named.Stream, false
}

// streamOfPlaylist handles origins that give all playlists one name, in a folder for each stream.
func (s *Server) streamOfPlaylist(target identify.Target) lb.Stream {
	if !target.Folder.IsZero() {
		return target.Folder
	}
	named := target.Stream
	isGeneric := named.Name == "index" || named.Name == "playlist" || named.Name == "master"
	if folder, ok := folderOf(named); ok && isGeneric && !s.isPlaced(named) {
		return folder
	}
	return named
}

// streamOfSegment guesses the placed stream of a segment. Origins append a number to the stream's
// name, or use a folder with that name.
func (s *Server) streamOfSegment(named lb.Stream) (lb.Stream, bool) {
	const maxSuffixes = 6
	stream := named
	for range maxSuffixes {
		at := strings.LastIndexAny(stream.Name, "-_.")
		if at <= 0 {
			break
		}
		stream.Name = stream.Name[:at]
		if s.isPlaced(stream) {
			return stream, true
		}
	}
	if folder, ok := folderOf(named); ok && s.isPlaced(folder) {
		return folder, true
	}
	return named, s.isPlaced(named)
}

// folderOf turns live/cam/index into live/cam.
func folderOf(named lb.Stream) (lb.Stream, bool) {
	at := strings.LastIndexByte(named.App, '/')
	if at <= 0 {
		return lb.Stream{}, false
	}
	return lb.Stream{VHost: named.VHost, App: named.App[:at], Name: named.App[at+1:]}, true
}

func (s *Server) isPlaced(stream lb.Stream) bool {
	_, _, placed := s.config.Finder.Lookup(stream)
	return placed
}

func (s *Server) isPublished(stream lb.Stream) bool {
	placement, _, _ := s.config.Finder.Lookup(stream)
	return placement.Publishing
}
