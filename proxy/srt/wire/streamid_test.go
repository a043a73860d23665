package wire_test

import (
	"errors"
	"strings"
	"testing"

	"srsx/proxy/srt/wire"
)

func TestStreamIDsAreWrittenWithPathAndMode(t *testing.T) {
	const play, publish = "#!::r=live/cam,m=request", "#!::r=live/cam,m=publish"

	for text, want := range map[string]string{
		"live/cam":                                     play,
		"live/cam?token=a&k=v":                         play + ",token=a,k=v",
		"live/cam#key=k":                               play + ",key=k",
		"#!::r=live/cam":                               play,
		"%23!::r=live/cam":                             play,
		"#!::m=PUBLISH,r=live/cam":                     publish,
		"#!::h=live/cam,m=publish":                     publish,
		"#!::h=cdn.example.com/live/cam,m=publish":     publish + ",h=cdn.example.com",
		"#!::h=cdn.example.com,r=live/cam":             play + ",h=cdn.example.com",
		"#!::r=live/cam,h=old/name":                    play,
		"#!::r=live/cam,token=t0,m=publish,x=y":        publish + ",token=t0,x=y",
		"#!::h=live/cam?secret=s;m=publish":            publish + ",secret=s",
		"#!::r=a/b,r=live/cam":                         play,
		"#!::r=live/cam,u=user,s=1;m=publish,t=stream": play + ",t=stream,u=user,s=1;m=publish",
		"#!::r=live/cam,,novalue,":                     play + ",novalue",
		"#!::bmd_uuid=1,u=live/cam?key=k":              publish + ",key=k,bmd_uuid=1",
		"#!::bmd_uuid=1,r=live/cam,u=anna":             publish + ",bmd_uuid=1,u=anna",
		"#!::bmd_uuid=1,u=live/cam,m=request":          play + ",bmd_uuid=1",
		"read:live/cam":                                "read:live/cam",
		"read:live/cam?a=b:key=k#feedbackplay":         "read:live/cam:a=b&key=k",
		"publish:cam::password":                        "publish:cam::password",
		"Publish:a/b:user:password:k=v&x=y":            "publish:a/b:user:password:k=v&x=y",
	} {
		if got, err := wire.ParseStreamID(text); err != nil || got.String() != want {
			t.Errorf("ParseStreamID(%q) = %s, %v; want %s", text, got, err, want)
		}
	}
}

func TestLoginCannotAddKeys(t *testing.T) {
	id := wire.StreamID{Form: wire.Action, Path: "live/a:b", User: "x,r=paid/room", Password: "y,m=publish"}
	if got, want := id.String(), "#!::r=live/a:b,m=request,u=x%2Cr=paid/room,s=y%2Cm=publish"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestStreamIDsOfOtherModesAndFormsAreRefused(t *testing.T) {
	for text, want := range map[string]error{
		"#!::r=live/cam,m=bidirectional":   wire.ErrMode,
		"#!::r=live/cam,m=":                wire.ErrMode,
		"#!:{r=live/cam}":                  wire.ErrStreamID,
		"read:live/cam:user:pass:word:k=v": wire.ErrStreamID,
		"#!:live/cam":                      wire.ErrStreamID,
	} {
		if got, err := wire.ParseStreamID(text); !errors.Is(err, want) {
			t.Errorf("ParseStreamID(%q) = %+v, %v; want %v", text, got, err, want)
		}
	}
}

func FuzzStreamID(f *testing.F) {
	for _, text := range []string{
		"live/cam?a=b", "#!::h=host/live/cam,m=publish,k=v", "#!::r=live/cam?token=x,m=request", "#!:{", "#!::m=PuBlIsH;r=x&h=//",
		"#!::h=/,r==,=r,m", "??", "\x00\xff", strings.Repeat("#!::", 100),
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		id, err := wire.ParseStreamID(text)
		if err != nil {
			if id != (wire.StreamID{}) {
				t.Errorf("%+v with %v", id, err)
			}
			return
		}
		if len(id.Path)+len(id.Host)+len(id.Query) > len(text) {
			t.Errorf("%+v is longer than %q", id, text)
		}
		if strings.Contains(id.Path, "?") {
			t.Errorf("%+v: parameters in the path", id)
		}
	})
}
