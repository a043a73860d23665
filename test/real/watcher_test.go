//go:build full

package real

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
)

// watcher is a viewer of a channel show. It can tell during the show whether media arrives.
type watcher struct {
	name   string
	viewer viewer

	mu         sync.Mutex // guards the fields below
	recordings []*judge.Recording
	cuts       []cut
	size       int   // of the last recording, when pieces was last called
	grown      int64 // how often pieces has found another size
}

// cut is the end of a connection that had brought media.
type cut struct {
	at     time.Time
	reason error
}

func newWatcher(name string, by protocol, from server) *watcher {
	return &watcher{name: name, viewer: viewer{client: client{servers: []server{from}}, protocol: by, kind: clips.Plain()}}
}

func (w *watcher) run(ctx context.Context) {
	w.viewer.keepConnected(ctx, func(ctx context.Context, from server) {
		recording := &judge.Recording{}
		w.mu.Lock()
		w.recordings = append(w.recordings, recording)
		w.mu.Unlock()

		err := w.viewer.play(ctx, from, recording)

		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case recording.Size() == 0:
			w.recordings = w.recordings[:len(w.recordings)-1]
		case ctx.Err() == nil:
			w.cuts = append(w.cuts, cut{at: time.Now(), reason: err})
		}
	})
}

// pieces returns a number that grows if media has arrived since the last call. Headers alone do not count.
func (w *watcher) pieces() int64 {
	const headers = 2000 // bytes
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.recordings) == 0 {
		return w.grown
	}
	size := w.recordings[len(w.recordings)-1].Size()
	if size != w.size && size > headers {
		w.size = size
		w.grown++
	}
	return w.grown
}

// watch decodes all recordings after the show, and keeps them for go test -artifacts.
func (w *watcher) watch(t *testing.T) *judge.Log {
	var log judge.Log
	for i, recording := range w.recordings {
		log.Append(mixOf(t).Watch(t, recording))
		name := strings.ReplaceAll(w.name, " ", "-") + "-" + strconv.Itoa(i+1)
		if err := os.WriteFile(filepath.Join(t.ArtifactDir(), name), recording.Bytes(), 0o600); err != nil {
			t.Error(err)
		}
	}
	return &log
}
