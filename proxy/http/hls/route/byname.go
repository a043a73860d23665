package route

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/owner"
	"srsx/proxy/http/hls/link"
)

// PlayRequest returns the request to play a stream with the viewer's parameters.
func (r *File) PlayRequest(stream lb.Stream) proxy.Request {
	return proxy.Request{
		Stream: stream, Protocol: lb.HTTP, Kind: proxy.KindHLS, Client: r.Client,
		Host: r.Host, Query: r.URL.RawQuery, Page: r.Field("Referer"), Returns: r.Returns,
		Authorization: r.Field("Authorization"), LacksApp: r.isInTopFolder(stream.Name),
	}
}

// isInTopFolder reports whether the file's path is /name/FILE.
func (r *File) isInTopFolder(name string) bool {
	folder, _ := path.Split(r.URL.Path)

	return strings.Trim(folder, "/") == name
}

// PlayByName returns the request to play the stream that the file belongs to by its name, with all
// others that it may belong to.
func (r *File) PlayByName() proxy.Request {
	play := r.readName()
	if r.IsStored() {
		play.File = r.URL.Path
		play.IsSegment = !r.isStatic && !r.IsFile && r.isNamedAsSegment()
	}

	return play
}

func (r *File) readName() proxy.Request {
	named, err := r.Named()
	if err != nil {
		play := r.PlayRequest(r.Stream)
		play.Unclear = identify.ErrPath
		return play
	}

	var play proxy.Request
	if r.IsPlaylist {
		play = r.PlayRequest(r.streams.streamOfPlaylist(named))
		play.Spelling = named.Spelling
		if play.Stream != named.Stream {
			play.Spelling = asFileOf(play.Stream, named)
			play.Forms = append(WithoutName(play.Forms, r.URL.Path), named.Written)
		}
	} else {
		play = r.PlayRequest(r.streams.ownerOfSegment(named))
		play.Spelling = asFileOf(play.Stream, named)
		play.Forms = append(play.Forms, named.Written) // a recording may have just its stream's name
		play = r.guardRecording(play, named)
	}

	play = identify.Resolve(play, r.streams.Finder)
	play.Aliases = append(slices.Clip(play.Aliases), r.streams.namesakesOf(play.Stream)...)
	return play
}

// asFileOf returns the spelling of a request for a file of a stream.
func asFileOf(stream lb.Stream, named identify.Target) proxy.Spelling {
	spelling := proxy.Spelling{Written: stream, Unlisted: named.Unlisted, Unclear: named.Unclear}
	for _, alias := range named.Aliases {
		inVHost := stream
		inVHost.VHost = alias.VHost
		if inVHost != stream {
			spelling.Aliases = append(spelling.Aliases, inVHost)
		}
	}

	spelling.Forms = slices.DeleteFunc(slices.Clone(named.Forms), func(form lb.Stream) bool { return form == stream })
	return spelling
}

// WithoutName removes the streams that have the whole name of a file.
func WithoutName(streams []lb.Stream, file string) []lb.Stream {
	name := identify.TrimMediaExt(path.Base(file))
	return slices.DeleteFunc(streams, func(s lb.Stream) bool { return identify.Unescape(s.Name) == name })
}

// ownerOfSegment returns the stream that a segment or recording is named after: a placed one, or else
// the name without its number.
func (s *Streams) ownerOfSegment(named identify.Target) lb.Stream {
	stream, placed := s.guessStream(named)
	if !named.Folder.IsZero() {
		return stream
	}
	if file := named.Stream.Name + named.Ext; link.MayBeRecording(file) && (!placed || recordingName.MatchString(file)) {
		recorded, isTold := owner.OfRecording(named.Stream)
		if isTold && recorded.Name != stream.Name {
			return recorded
		}
	}

	if placed {
		return stream
	}
	if folder, isNested := folderOf(stream); isNested && dashName.MatchString(stream.Name) {
		return folder
	}

	stream.Name = cmp.Or(link.SegmentSuffix.ReplaceAllString(stream.Name, ""), stream.Name)
	return stream
}

// namesakesOf returns the published streams of other vhosts with the name of one that is not
// published. By default SRS writes the files of all vhosts to one folder.
func (s *Streams) namesakesOf(stream lb.Stream) (found []lb.Stream) {
	if !s.Guarded() || s.IsPublished(stream) {
		return nil
	}

	for _, vhost := range append(s.VHosts.Listed(), lb.DefaultVHost) {
		stream.VHost = vhost
		if s.IsPublished(stream) {
			found = append(found, stream)
		}
	}
	return found
}
