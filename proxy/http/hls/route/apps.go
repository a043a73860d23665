package route

import (
	"time"

	"srsx/lb"
)

// An origin may write its files to a folder that is not named after the app, as in /hls/cam.m3u8 for live/cam. To a
// peer, that address is a stream which is never published. Its name leads to the real one.
const (
	maxApps = 64 // of all vhosts
	appsTTL = 2 * time.Second
)

// appList has the apps with placements, as streams without a name. It is immutable.
type appList struct {
	apps []lb.Stream
	read time.Time
}

// InOtherApps returns the streams with the same vhost and name in the other apps that are in use.
func (s *Streams) InOtherApps(stream lb.Stream) (others []lb.Stream) {
	for _, app := range s.appsInUse() {
		if app.VHost == stream.VHost && app.App != stream.App {
			app.Name = stream.Name
			others = append(others, app)
		}
	}

	return others
}

// appsInUse skips from each app to the next, so its cost does not grow with the streams.
func (s *Streams) appsInUse() []lb.Stream {
	last := s.apps.Load()
	if last != nil && time.Since(last.read) < appsTTL {
		return last.apps
	}

	list := &appList{read: time.Now()}
	for start := 0; len(list.apps) < maxApps; {
		page, _ := s.Finder.List(lb.ListQuery{Start: start, Count: 1})
		if len(page) == 0 {
			break
		}

		app := lb.Stream{VHost: page[0].Stream.VHost, App: page[0].Stream.App}
		list.apps = append(list.apps, app)

		_, streams := s.Finder.List(lb.ListQuery{Prefix: app.String()})
		start += max(streams, 1)
	}

	s.apps.Store(list)

	return list.apps
}
