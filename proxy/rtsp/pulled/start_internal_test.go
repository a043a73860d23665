package pulled

import (
	"bytes"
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
