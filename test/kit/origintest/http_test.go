package origintest_test

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

func (r response) flv(t *testing.T) *mediatest.FLVReader {
	t.Helper()
	equal(t, "status", r.status, http.StatusOK)
	reader, err := mediatest.NewFLVReader(r.body)
	must(t, err)
	return reader
}

// pending is a GET whose answer may take a while.
type pending struct {
	response response
	err      error
	done     atomic.Bool // guards response and err
}

func startGet(t *testing.T, target string) *pending {
	p := &pending{}
	go func() {
		p.response, p.err = request(t, http.MethodGet, target)
		p.done.Store(true)
	}()
	return p
}

func (p *pending) wait(t *testing.T) response {
	t.Helper()
	waittest.Eventually(t, "an answer", p.done.Load)
	must(t, p.err)
	return p.response
}

// holdsEarlyViewers reports whether an FLV viewer may come before the publisher. That broke
// after 7.0.18, in a version that the changelog does not name, and was mended later.
func (o subject) holdsEarlyViewers() bool { return !o.since("7.0.128") || o.since("7.0.150", "8.0.2") }

// awaitFile waits until the origin serves a file.
func (o subject) awaitFile(t *testing.T, path string) response {
	t.Helper()
	var r response
	waittest.Eventually(t, "the origin serves "+path, func() bool {
		r = get(t, o.http+path)
		return r.status == http.StatusOK
	})
	return r
}

// match returns the first group of a pattern, and ends the test if text does not match.
func match(t *testing.T, text, pattern string) string {
	t.Helper()
	groups := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if groups == nil {
		t.Fatalf("%q does not match %s", text, pattern)
	}
	return groups[1]
}

// framesForHLS is enough for SRS to finish some segments.
const framesForHLS = 150

// master returns the master playlist with that URI.
func (o subject) master(uri string) string {
	text := "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,AVERAGE-BANDWIDTH=1\n" + uri
	if o.since("6.0.143") {
		text += "\n"
	}
	return text
}

// sound is an AAC frame.
var sound = mediatest.Tag{Type: mediatest.TypeAudio, Data: []byte{0xaf, 1, 0x21, 0x10}}

func TestFLVStartsWithHeadersAndTheLastGOP(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		o.publish(t, "cam").send(t, 60)
		r := get(t, o.http+"/live/cam.flv?token=x")
		equal(t, "Content-Type", r.header.Get("Content-Type"), "video/x-flv")
		match(t, r.header.Get("Server"), `^(SRS)/`+regexp.QuoteMeta(o.version))
		body := r.flv(t)
		tag, err := body.Next()
		must(t, err)
		match(t, string(tag.Data[:13]), `^\x02\x00\x0a(onMetaData)`)
		for tag.Type != mediatest.TypeVideo {
			tag, err = body.Next()
			must(t, err)
		}
		equal(t, "the first video tag is a sequence header", tag.Header(), true)
		for want := 50; want < 60; want++ {
			number, _ := nextFrame(t, body.Next)
			equal(t, "frame", number, want)
		}
	})
}

func TestFLVHeaderNamesTheTracks(t *testing.T) {
	contract(t, exact, func(t *testing.T, o subject) {
		o.publish(t, "picture").send(t, 10) // its audio has a sequence header, but no frames

		both := o.publish(t, "both")
		both.send(t, 1)
		must(t, both.WriteTag(sound))
		both.send(t, 10)

		radio := o.dial(t)
		must(t, radio.Publish("sound"))
		must(t, radio.WriteTag(mediatest.Tag{Type: mediatest.TypeAudio, Data: []byte{0xaf, 0, 0x12, 0x10}}))
		must(t, radio.WriteTag(sound))
		ping(t, radio.Conn)

		for name, want := range map[string]string{"picture": "FLV\x01\x01", "sound": "FLV\x01\x04", "both": "FLV\x01\x05"} {
			header := make([]byte, len(want))
			_, err := io.ReadFull(get(t, o.http+"/live/"+name+".flv").body, header)
			must(t, err)
			equal(t, "header of "+name, string(header), want)
		}
	})
}

func TestFLVViewerWaitsForThePublisher(t *testing.T) {
	contract(t, exact, func(t *testing.T, o subject) {
		viewer := startGet(t, o.http+"/live/cam.flv")
		if !o.holdsEarlyViewers() {
			equal(t, "status", viewer.wait(t).status, http.StatusNotFound)
			return
		}
		o.awaitListed(t)
		equal(t, "answered without a publisher", viewer.done.Load(), false)
		o.publish(t, "cam").send(t, 20)
		number, _ := nextFrame(t, viewer.wait(t).flv(t).Next)
		equal(t, "first frame", number, 0)
	})
}

func TestFLVEndsWithThePublisher(t *testing.T) {
	contract(t, setup{imitation: origintest.Config{EndBodies: true}}, func(t *testing.T, o subject) {
		e := o.publish(t, "cam")
		e.send(t, 10)
		r := get(t, o.http+"/live/cam.flv")
		e.Close()
		if o.since("8.0.84") {
			requireNextPublisher(t, o, r)
			return
		}

		_, err := io.Copy(io.Discard, r.body)
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the body ended with %v; want it aborted", err)
		}
	})
}

// requireNextPublisher checks that a viewer of ten frames goes on with the next publisher of the stream.
func requireNextPublisher(t *testing.T, o subject, viewer response) {
	waittest.Eventually(t, "the publisher has left", func() bool { return o.awaitListed(t).at("publish.active") == false })
	o.publish(t, "cam").send(t, 20)

	body := viewer.flv(t)
	for number := 0; number < 10; {
		number, _ = nextFrame(t, body.Next)
	}
}

func TestTypesOfOtherLiveBodies(t *testing.T) {
	t.Parallel()
	for ext, want := range map[string]string{"ts": "video/MP2T", "aac": "audio/x-aac", "mp3": "audio/mpeg"} {
		t.Run(ext, func(t *testing.T) {
			s := setup{imitation: origintest.Config{Exact: ext == "mp3"}, vhost: strings.Replace(srsFLV, "flv", ext, 1)}
			contract(t, s, func(t *testing.T, o subject) {
				e := o.publish(t, "cam")
				viewer := startGet(t, o.http+"/live/cam."+ext)
				waittest.Eventually(t, "an answer", func() bool { // SRS answers with the first frame that fits the format
					e.send(t, 1)
					must(t, e.WriteTag(sound))
					return viewer.done.Load()
				})
				r := viewer.wait(t)
				equal(t, "status", r.status, http.StatusOK)
				equal(t, "Content-Type", r.header.Get("Content-Type"), want)
			})
		})
	}
}

func TestHLSLeadsFromMasterToSegment(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		equal(t, "status without a publisher", get(t, o.http+"/live/cam.m3u8").status, http.StatusNotFound)
		o.publish(t, "cam").send(t, framesForHLS)

		master := o.awaitFile(t, "/live/cam.m3u8?token=p4")
		equal(t, "Content-Type", master.header.Get("Content-Type"), "application/vnd.apple.mpegurl")
		text := master.text(t)
		viewer := match(t, text, `hls_ctx=(\w{8}|\w{16})&`)
		equal(t, "master", text, o.master("/live/cam.m3u8?hls_ctx="+viewer+"&token=p4"))

		media := get(t, o.http+"/live/cam.m3u8?hls_ctx="+viewer+"&token=p4").text(t)
		match(t, media, `#EXT-X-MEDIA-SEQUENCE:(\d+)\n`)
		uri := match(t, media, `#EXTINF:[\d.]+, no desc\n(cam-\d+\.ts\?hls_ctx=`+viewer+`)\n`)

		segment := get(t, o.http+"/live/"+uri)
		equal(t, "status of the segment", segment.status, http.StatusOK)
		equal(t, "Content-Type", segment.header.Get("Content-Type"), "video/MP2T")
		packets := segment.text(t)
		if !strings.HasPrefix(packets, "\x47") || len(packets)%188 != 0 {
			t.Errorf("the segment has %d bytes and starts with %.1q; want TS packets", len(packets), packets)
		}
	})
}

func TestUnknownHLSContextGetsMasterOnce(t *testing.T) {
	contract(t, setup{}, func(t *testing.T, o subject) {
		o.publish(t, "cam").send(t, framesForHLS)
		o.awaitFile(t, "/live/cam.m3u8")
		const target = "/live/cam.m3u8?hls_ctx=zzz&token=p4"
		equal(t, "first answer", get(t, o.http+target).text(t), o.master("/live/cam.m3u8?hls_ctx=zzz"))
		match(t, get(t, o.http+target).text(t), `\.ts\?(hls_ctx=zzz)\n`)
	})
}
