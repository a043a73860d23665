package pulled

import (
	"bytes"
	"slices"
	"testing"

	"srsx/proxy/transport/rtspwire"
	"srsx/test/kit/rtsptest"
)

func TestLeadInIsTheSecondPictureBeforeTheFirst(t *testing.T) {
	frames := rtspwire.AppendFrame(nil, 2, rtsptest.Sound(0))
	if _, hasPicture := leadIn(frames); hasPicture {
		t.Error("sound counts as a picture")
	}

	for n, label := range []string{"first", "second", "third"} {
		frames = rtspwire.AppendFrame(frames, 0, rtsptest.Picture(n, label))
	}

	want := rtspwire.AppendFrame(nil, 0, rtsptest.Picture(-1, "second"))
	if got, _ := leadIn(frames); !bytes.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestFirstDatagramsEndWithOneFrameOfSound(t *testing.T) {
	picture := rtspwire.AppendFrame(nil, 0, rtsptest.Picture(0, "key"))
	sound := rtspwire.AppendFrame(nil, 2, rtsptest.Sound(0))

	first, rest := cutAfterFirstSound(slices.Concat(picture, sound, sound, picture))
	if !bytes.Equal(first, slices.Concat(picture, sound)) || !bytes.Equal(rest, slices.Concat(sound, picture)) {
		t.Errorf("got %q, and then %q", first, rest)
	}

	_, rest = cutAfterFirstSound(slices.Concat(picture, picture))
	if len(rest) > 0 {
		t.Errorf("a stream without sound waits with %q", rest)
	}
}
