//go:build full

package real

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// This file judges what remains of a show: the long window of its playlist, and the origins' recordings.

// rewind returns all that the playlist offers to a new viewer with a token of its own.
func (p *performance) rewind() *judge.Recording {
	list := p.playlistAt(p.viewers[len(p.viewers)-1].servers[0].playlist() + "?token=late")
	if list.master {
		list = p.playlistAt(list.entries[0].url.String())
	}
	p.keep("playlist-of-the-window", []byte(list.text))

	var window judge.Recording
	for i, e := range list.entries {
		if e.discontinuity {
			window.Discontinuity()
		}

		segment, err := load(withSeat(p.t.Context(), nil, line{}), e.url)
		if err != nil {
			window.Playlists.NoteMissing(list.sequence+i, err)
		}
		window.Add(segment, time.Now())
	}

	return &window
}

func (p *performance) playlistAt(text string) playlist {
	address, err := url.Parse(text)
	if err != nil {
		p.t.Fatal(err)
	}

	list, err := loadPlaylist(withSeat(p.t.Context(), nil, line{}), address)
	if err != nil || len(list.entries) == 0 {
		p.t.Fatalf("%s has no entries: %v", text, err)
	}

	return list
}

func (p *performance) judgeWindow() {
	missing := p.window.Playlists.Missing()
	if float64(len(missing)) > p.segmentsInTransit() && !p.losesKeptSegments() {
		p.fail("the window has segments that cannot be fetched: %v", missing)
	}

	if p.languages { // the judge cannot join segments of fMP4
		return
	}

	got := p.judge().Watch(p.t, p.window).Picture
	p.note("the window, from %v to %v: %s", got.From, got.To, got)
	if got.Played == 0 || got.Repeated > 0 {
		p.fail("the window is empty, or has pictures twice")
	}

	hasAllFiles := p.isOnlyPlanned() && !p.is(realorigin.MediaMTX) // that drops them with their publisher
	if hasAllFiles && (got.From > p.gop() || got.Lost+got.Undecodable > 0) {
		p.fail("the window lacks pictures that the origins still have")
	}
}

// recordings returns the finished files of all origins. SRS finishes one when its encoder has left, and none in a crash.
func (p *performance) recordings() (finished []string) {
	p.await("the recordings are finished", func() bool {
		var all []string
		for _, origin := range p.origins {
			files, _ := filepath.Glob(filepath.Join(origin.Dir, stream+"-*"))
			all = append(all, files...)
		}

		all = slices.DeleteFunc(all, isEmptyRecording)
		finished = slices.DeleteFunc(all, func(file string) bool { return strings.HasSuffix(file, ".tmp") })
		return len(all)-len(finished) <= p.count(killOrigin, restartOrigin)
	})

	return finished
}

// isEmptyRecording reports whether a file has only the head of an MP4. SRS leaves that of an encoder that has sent no frame.
func isEmptyRecording(file string) bool {
	const headSize = 44 // bytes

	info, err := os.Stat(file)

	return err == nil && info.Size() <= headSize
}

func (p *performance) judgeRecordings() {
	var all []judge.Track
	for _, file := range p.recordings() {
		all = append(all, p.judgeRecording(file))
	}

	if !slices.ContainsFunc(all, func(t judge.Track) bool { return t.Played > 0 }) {
		p.fail("no recording has a picture")
	}
	if !p.isOnlyPlanned() {
		return
	}

	slices.SortFunc(all, func(a, b judge.Track) int { return cmp.Compare(a.From, b.From) })
	end := p.gop()
	for _, t := range all {
		if t.From > end {
			p.fail("no recording has the pictures from %v to %v", end, t.From)
		}
		end = max(end, t.To)
	}

	if end < p.ended.Sub(p.encoder.zero)-p.gop() {
		p.fail("no recording has the pictures after %v", end)
	}
}

// judgeRecording returns the report on the pictures of a file.
func (p *performance) judgeRecording(file string) judge.Track {
	data, err := os.ReadFile(file)
	if err != nil {
		p.t.Fatal(err)
	}

	name := filepath.Base(file)
	p.keep(name, data)

	var recording judge.Recording
	recording.Add(data, time.Now())
	r := p.judge().Watch(p.t, &recording)
	p.note("recording %s, from %v to %v: %s", name, r.Picture.From, r.Picture.To, r)

	damage := func(t judge.Track) time.Duration { return t.Lost + t.Undecodable + t.Repeated }
	isWhole := damage(r.Picture)+damage(r.Sound) == 0 && r.Sound.Played > r.Picture.Played-p.gop()
	if r.Drift > judge.MaxDrift || !isWhole {
		p.fail("recording %s is damaged or out of sync", name)
	}

	return r.Picture
}

// keep writes a file for go test -artifacts.
func (p *performance) keep(name string, data []byte) {
	err := os.WriteFile(filepath.Join(p.t.ArtifactDir(), name), data, 0o600)
	if err != nil {
		p.t.Error(err)
	}
}

func makeFolderOf(t *testing.T, file string) {
	err := os.MkdirAll(filepath.Dir(file), 0o700)
	if err != nil {
		t.Fatal(err)
	}
}
