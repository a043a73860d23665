package rtsp

import "testing"

func TestRTPInfoAlignsPictureAndSoundOrNeither(t *testing.T) {
	const values = ";seq=1;rtptime=2"

	media := description{tracks: []track{{kind: "video", control: "v"}, {kind: "audio", control: "a"}, {kind: "application", control: "d"}}}
	c := &client{origin: &originConn{media: media}}
	for channel := range 2 * len(media.tracks) {
		c.routes = append(c.routes, interleaved(channel))
	}

	for info, isPassed := range map[string]bool{
		"url=v" + values + ",url=a" + values + ",url=d": true,
		"url=v,url=a" + values + ",url=d":               false,
	} {
		if got := c.translateInfo(info); (got != nil) != isPassed {
			t.Errorf("%s becomes %q", info, got)
		}
	}
}
