package rtmp_test

import (
	"slices"
	"testing"

	"srsx/proxy/media/splice"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

const (
	opusFrame   = "\x91Opus" + "first"
	secondFrame = "\x95\x01mp4a\x01" + "second"
	secondAlone = "\xaf\x01" + "second"
)

// publishTwoSounds publishes Opus, and AAC as a second track, until the test ends.
func publishTwoSounds(t *testing.T, p *peer, change func(*rtmp.Publisher)) {
	t.Helper()
	publisher, err := remoteAt(map[string]string{"cdn:1935": p.origin.RTMP()}).Publish(t.Context(), "rtmp://cdn/live/cam")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = publisher.Close() })
	change(publisher)

	tags := []mediatest.Tag{{Type: splice.Video, Data: []byte("\x17\x01\x00\x00\x00picture")}}
	for i := range uint32(6) {
		tags = append(tags, mediatest.Tag{Type: splice.Audio, Timestamp: 10 * i, Data: []byte([]string{opusFrame, secondFrame}[i%2])})
	}
	err = writeTags(publisher, tags...)
	if err != nil {
		t.Fatal(err)
	}
}

// firstSounds returns the first two audio messages of a player that names some codecs.
func firstSounds(t *testing.T, p *peer, codecs rtmpwire.StrictArray) []string {
	t.Helper()
	connect := rtmpwire.Object{Props: []rtmpwire.Property{{Name: "app", Value: "live"}, {Name: "fourCcList", Value: codecs}}}
	player := p.play(t, rtmpwire.Command{Name: "connect", Transaction: 1, Object: connect}, "cam")

	first := string(skipTo(t, player, rtmpwire.TypeAudio))
	return []string{first, string(skipTo(t, player, rtmpwire.TypeAudio))}
}

func TestEdgeGivesEachPlayerItsTracks(t *testing.T) {
	p := start(t, origintest.Script{}, asEdge(t))
	publishTwoSounds(t, p, func(publisher *rtmp.Publisher) { publisher.Multitrack = true })

	for _, c := range []struct {
		codecs rtmpwire.StrictArray
		want   []string
	}{
		{rtmpwire.StrictArray{"Opus"}, []string{opusFrame, secondFrame}},
		{nil, []string{secondAlone, secondAlone}},
		{rtmpwire.StrictArray{"hvc1"}, []string{secondAlone, secondAlone}},
	} {
		if got := firstSounds(t, p, c.codecs); !slices.Equal(got, c.want) {
			t.Errorf("a player of %v gets %q; want %q", c.codecs, got, c.want)
		}
	}
	if pulls := len(p.origin.Seen("play")); pulls != 1 {
		t.Errorf("%d pulls; want one for all players", pulls)
	}
}

func TestServerWithoutMultitrackGetsOneSound(t *testing.T) {
	p := start(t, origintest.Script{}, asEdge(t))
	publishTwoSounds(t, p, func(*rtmp.Publisher) {})

	if got := firstSounds(t, p, rtmpwire.StrictArray{"*"}); !slices.Equal(got, []string{secondAlone, secondAlone}) {
		t.Errorf("the server has got %q; want only plain AAC", got)
	}
}
