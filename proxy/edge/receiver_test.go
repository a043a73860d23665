package edge_test

import (
	"slices"
	"testing"

	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
)

// bodiesForLateViewer returns what a viewer gets that comes after some messages.
func bodiesForLateViewer(t *testing.T, messages ...edge.Message) (bodies []string) {
	t.Helper()
	hub := edge.NewHub(0)
	publisher, err := hub.Publish("cam")
	if err != nil {
		t.Fatal(err)
	}
	defer publisher.Close()

	for _, m := range messages {
		publisher.Write(m)
	}

	viewer := hub.Play("cam")
	defer viewer.Close()
	batch, err := viewer.Next(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	for _, m := range batch {
		bodies = append(bodies, string(m.Data))
	}
	return bodies
}

func videoBody(body string) edge.Message { return edge.Message{Type: splice.Video, Data: []byte(body)} }

func audioBody(body string) edge.Message { return edge.Message{Type: splice.Audio, Data: []byte(body)} }

func TestUnmarkedKeyFramesAreCachedAndMarked(t *testing.T) {
	const key, inter = "av01\x32\x01\x10", "av01\x32\x01\x30"

	got := bodiesForLateViewer(t, videoBody("\x80av01"), videoBody("\x83"+inter), videoBody("\x83"+key), videoBody("\x83"+inter))
	if want := []string{"\x90av01", "\x93" + key, "\xa3" + inter}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestEachTrackOfABatchKeepsItsHeader(t *testing.T) {
	got := bodiesForLateViewer(t, audioBody("\x95\x20"+"mp4a\x00\x00\x00\x01a"+"Opus\x01\x00\x00\x01b"), audioBody("\xaf\x00c"))
	if want := []string{"\x95\x00Opus\x01b", "\xaf\x00c"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestHeaderOfAFormerEncodersTrackStaysAway(t *testing.T) {
	const metadata = "\x02\x00\x0aonMetaData"

	got := bodiesForLateViewer(t,
		audioBody("\x90Opus"), audioBody("\x95\x00mp4a\x01"), audioBody("\x91Opus1"),
		edge.Message{Type: splice.Data, Data: []byte(metadata)}, audioBody("\x90Opus"), audioBody("\x91Opus2"),
	)
	if want := []string{metadata, "\x90Opus", "\x91Opus2"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}
