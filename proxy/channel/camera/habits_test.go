package camera

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
	"srsx/proxy/origin/kind"
)

// habit is how a camera differs from a plain one with H.264, AAC and Digest.
type habit struct {
	replace     []string // pairs of old and new text, in all answers
	challenge   string
	password    string // default: right
	typed       string // the password in the address, if it differs
	path        string
	videoTarget string        // of its SETUP
	timeout     time.Duration // of the session

	isHEVC, isTS, encrypts, setsOnlyInSDP bool
	g711Rate, packetSize, batch           int

	onAnswer  func(v *visit, x *exchange)
	onPicture func(units [][]byte) [][]byte
	onPacket  func(v *visit, p *sent)

	hasNoSound   bool
	leftOut      Error
	beyondFFmpeg bool // ffmpeg does not play it
}

func (h *habit) addressAt(host string) string {
	return "rtsp://admin:" + cmp.Or(h.typed, h.password, "right") + "@" + host + cmp.Or(h.path, "/a")
}

func replacing(pairs ...string) *habit { return &habit{replace: pairs} }

func on(method string, change func(v *visit, x *exchange)) func(*visit, *exchange) {
	return func(v *visit, x *exchange) {
		if x.method == method && x.status == "200 OK" {
			change(v, x)
		}
	}
}

func inVideo(change func(v *visit, p *sent)) func(*visit, *sent) {
	return func(v *visit, p *sent) {
		if p.isVideo {
			change(v, p)
		}
	}
}

func inSound(change func(v *visit, p *sent)) func(*visit, *sent) {
	return func(v *visit, p *sent) {
		if !p.isVideo {
			change(v, p)
		}
	}
}

func joined(units [][]byte) [][]byte { return [][]byte{bytes.Join(units, []byte("\x00\x00\x00\x01"))} }

func aggregated(head string) func([][]byte) [][]byte {
	return func(units [][]byte) [][]byte {
		b := []byte(head)
		for _, unit := range units {
			b = append(binary.BigEndian.AppendUint16(b, uint16(len(unit))), unit...)
		}
		return [][]byte{append(b, 0, 0, 0)}
	}
}

const (
	pcmaSDP  = "m=audio 0 RTP/AVP 8\r\na=control:sound\r\n"
	otherSDP = "a=control:other\r\n"
)

// habits names the tracker and the report of a habit. Without a number, that program's source describes it.
// The others follow from ffmpeg's source.
func habits() map[string]*habit {
	return map[string]*habit{
		"plain": {}, "H.265": {isHEVC: true}, "G.711": {g711Rate: 8000, replace: []string{soundSDP, pcmaSDP}},

		// Addresses.
		"marks in the password, Frigate 4259":   {password: "`~!@$^&*()-_;',.<>:\"{}[]\\|+= ü@"},
		"percent in the password, Frigate 7796": {password: "O&Q%4Iq&Z%tXx%"},
		"hash in the password, Frigate 2785":    {password: "a#b/c?d", beyondFFmpeg: true},
		"escaped password, go2rtc 602":          {password: "a#b/c?d%", typed: "a%23b%2fc%3Fd%25"},
		"login in the path":                     {path: "/user=admin&password=a@b%#c&channel=1.sdp?"},
		"query before the track, Scrypted 1499": {path: "/cam/realmonitor?channel=1&subtype=0"},

		// Logins.
		"Basic":               {challenge: `Basic realm="c"`},
		"Basic without realm": {challenge: `Basic x`},
		"Basic, then Digest":  {challenge: "Basic realm=\"c\"\r\nWWW-Authenticate: Digest realm=\"c\", nonce=\"n\""},
		"qop and opaque":      {challenge: `Digest realm="c",qop="auth,auth-int",nonce="n",opaque="o",stale=FALSE`},
		"MD5-sess":            {challenge: `Digest realm="c", nonce="n", algorithm=MD5-sess, qop="auth"`},
		"bare challenge":      {challenge: `digest realm=c, nonce=n`},
		"SHA-256":             {challenge: `Digest realm="c", nonce="n", algorithm=SHA-256`, beyondFFmpeg: true},
		"false SHA-256": {
			challenge: "Digest realm=\"c\", nonce=\"n\", algorithm=SHA-256\r\nWWW-Authenticate: Digest realm=\"c\", nonce=\"n\"",
		},
		"stale nonces": {challenge: `Digest realm="c", nonce="{nonce}", stale=TRUE`, onAnswer: func(v *visit, x *exchange) {
			if x.status == "200 OK" {
				v.nonce += "n"
			}
		}},
		"next nonce": {onAnswer: on("DESCRIBE", func(v *visit, x *exchange) {
			v.nonce = "m"
			x.fields += "Authentication-Info: nextnonce=\"m\"\r\n"
		})},

		// Answers.
		"bare line feeds":               replacing("\r\n", "\n"),
		"fields in lower case":          replacing("Content-Length: ", "content-length:", "Session: ", "session:  ", "Transport", "transport"),
		"CSeq 0, Frigate 3935":          replacing("CSeq: ", "CSeq: 0\r\nX-Was: "),
		"no CSeq":                       replacing("CSeq: ", "X-Was: "),
		"RTSP/1.1 without reason":       replacing("RTSP/1.0 200 OK", "RTSP/1.1 200"),
		"line without a colon":          replacing("Content-Type", "camera\r\nContent-Type"),
		"long field":                    replacing("Content-Type", "X-Long: "+strings.Repeat("x", 20_000)+"\r\nContent-Type"),
		"no Content-Type":               replacing("Content-Type: application/sdp\r\n", ""),
		"no Content-Base":               replacing("Content-Base: {address}/\r\n", ""),
		"odd ssrc":                      replacing(";unicast", ";ssrc= d6d6627;unicast;mode=\"PLAY\""),
		"odd timeout, go2rtc 382":       replacing(";timeout=60", "; Timeout=0;x"),
		"Transport without TCP, go2rtc": {replace: []string{"AVP/TCP", "AVP"}, beyondFFmpeg: true},
		"short timeout":                 {replace: []string{"timeout=60", "timeout=4"}, timeout: 4 * time.Second},
		"no scheme, go2rtc 1852":        {replace: []string{"Base: {address}", "Base: {bare}"}, videoTarget: "{bare}/picture"},
		"two schemes, Frigate 5954":     {replace: []string{"Base: ", "Base: rtsp://"}, videoTarget: "rtsp://{address}/picture"},
		"IPv6 without brackets, go2rtc": {replace: []string{"{address}", "rtsp://::ffff:10.0.0.1/b"}, videoTarget: "rtsp://::ffff:10.0.0.1/b/picture"},
		"no OPTIONS":                    {onAnswer: on("OPTIONS", func(_ *visit, x *exchange) { x.status = "404 Not Found" }), beyondFFmpeg: true},
		"slow to wake up":               {onAnswer: on("DESCRIBE", func(*visit, *exchange) { time.Sleep(20 * time.Second) })},
		"media before the answer":       {onAnswer: on("PLAY", func(v *visit, _ *exchange) { v.sendMedia() })},
		"own channels": {onAnswer: on("SETUP", func(v *visit, x *exchange) {
			if strings.HasSuffix(x.target, "picture") {
				v.channels[true] = 10
				x.fields = strings.Replace(x.fields, "=0-1", "=10", 1)
			}
		})},
		"new session for sound": {onAnswer: on("SETUP", func(v *visit, x *exchange) {
			if len(v.channels) == 2 {
				x.fields = strings.Replace(x.fields, "4711", "4712", 1)
			}
		})},
		"redirect, go2rtc 1909": {onAnswer: on("DESCRIBE", func(_ *visit, x *exchange) {
			if !strings.HasSuffix(x.target, "/a/a") {
				*x = exchange{header: x.header, status: "302 Found", fields: "Location: {address}/a\r\n"}
			}
		})},

		// Descriptions.
		"percent in a track's name":     {replace: []string{":picture", ":quality=50%"}, videoTarget: "{address}/quality=50%"},
		"track at another host":         {replace: []string{":picture", ":rtsp://10.9.9.9/x"}, videoTarget: "rtsp://10.9.9.9/x"},
		"no control":                    {replace: []string{"a=control:picture\r\n", ""}, videoTarget: "{address}/"},
		"slash first, go2rtc 1236":      {replace: []string{"Base: {address}/", "Base: {address}", ":picture", ":/picture"}, beyondFFmpeg: true},
		"relative control of all":       replacing("control:*", "control:stream"),
		"no head, go2rtc 679":           replacing(strings.TrimSuffix(plainSDP, videoSDP+soundSDP), ""),
		"wrong port, go2rtc 2316":       replacing("video 0 RTP/AVP 96", "video -1353744643 RTP/AVP 96\r\nc=IN IP4 '&\xff\xfe"),
		"short c=, go2rtc 1426":         replacing("c=IN IP4 0.0.0.0", "c=IN", " 1 IN IP4 10.0.0.1", ""),
		"name in each track":            replacing("a=control:picture", "s=Camera\r\ni=live\r\na=control:picture"),
		"video is sendonly, go2rtc 771": replacing("a=control:picture", "a=sendonly\r\na=control:picture"),
		"all is sendonly":               replacing("a=control:", "a=sendonly\r\na=control:"),
		"maker's track, go2rtc 1278":    replacing("m=video", "m=vana 0 RTP/AVP smart/1/90000\r\n"+otherSDP+"m=video"),
		"maker's kind, go2rtc 708":      replacing("m=video", "m=application/TP-LINK 0 RTP/AVP smart/1/90000\r\n"+otherSDP+"m=video"),
		"no last line end, go2rtc":      replacing("control:sound\r\n", "control:sound"),
		"two slashes, Scrypted 1697":    {path: "/"},
		"unused key, Scrypted 1018": {
			replace: []string{"AVP 96", "SAVPF 96\r\na=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{key}"}, beyondFFmpeg: true,
		},
		"metadata first":               replacing("m=video", "m=application 0 RTP/AVP 107\r\na=rtpmap:107 vnd.onvif.metadata/90000\r\n"+otherSDP+"m=video"),
		"back channel, go2rtc 331":     replacing("m=audio", "m=audio 0 RTP/AVP 0\r\na=sendonly\r\n"+otherSDP+"m=audio"),
		"sound first":                  replacing(videoSDP+soundSDP, soundSDP+videoSDP),
		"rtpmap of another type":       replacing("rtpmap:96", "rtpmap:98"),
		"spaces and case":              replacing("H264/90000", "h264/90000 ", ";", "; ", "MPEG4-GENERIC", "mpeg4-generic", "sizel", "SizeL"),
		"zero at the end":              replacing("control:sound\r\n", "control:sound\r\n\x00"),
		"sets are null":                replacing("{sps},{pps}", "(null),(null)"),
		"no fmtp":                      replacing(avcFmtp, ""),
		"sets without padding":         {replace: []string{"{sps},{pps}", "{unpadded}"}, setsOnlyInSDP: true},
		"sets with start codes":        {replace: []string{"{sps},{pps}", "{joined}"}, setsOnlyInSDP: true},
		"fmtp under the sound, go2rtc": {replace: []string{avcFmtp, "", "a=control:sound", avcFmtp + "a=control:sound"}, setsOnlyInSDP: true},
		"H.265 with sets only there":   {isHEVC: true, setsOnlyInSDP: true},
		"H.265 as type 35":             {isHEVC: true, replace: []string{"96", "35"}, onPacket: inVideo(func(_ *visit, p *sent) { p.payloadType = 35 })},
		"MPEG-TS":                      {isTS: true, replace: []string{videoSDP + soundSDP, "m=video 0 RTP/AVP 33\r\na=control:picture\r\n"}},
		"SRTP of UniFi": {
			encrypts: true, replace: []string{"a=control:", "a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{key}\r\na=control:"},
		},

		// Pictures.
		"no marker":                     {onPacket: func(_ *visit, p *sent) { p.isMarked = false }},
		"all are marked, go2rtc 244":    {onPacket: func(_ *visit, p *sent) { p.isMarked = true }},
		"start codes in a unit, go2rtc": {onPicture: joined},
		"start codes in H.265":          {onPicture: joined, isHEVC: true, packetSize: 60_000},
		"padded aggregate":              {onPicture: aggregated("\x78"), packetSize: 60_000},
		"padded aggregate of H.265":     {onPicture: aggregated("\x60\x01"), packetSize: 60_000, isHEVC: true},
		"SEI and delimiter, go2rtc": {onPicture: func(units [][]byte) [][]byte {
			return slices.Concat([][]byte{[]byte("\x09\xf0"), []byte("\x06\xe5\x01\x07\x80"), []byte("\x06\xe5\x01\x08\x80")}, units)
		}},
		"maker's unit":                  {onPicture: func(units [][]byte) [][]byte { return append(units, []byte("\x1fmaker")) }},
		"timestamp for each packet":     {onPacket: inVideo(func(_ *visit, p *sent) { p.stamp += uint32(p.sequence % 8) })},
		"one timestamp for all":         {onPacket: inVideo(func(_ *visit, p *sent) { p.stamp = 0 })},
		"timestamps in ms":              {onPacket: inVideo(func(_ *visit, p *sent) { p.stamp = uint32(p.at.Milliseconds()) })},
		"timestamps that fall":          {onPacket: inVideo(func(_ *visit, p *sent) { p.stamp = uint32(1e6 - 45*p.at.Milliseconds()) })},
		"batches of a second":           {batch: 10},
		"gaps in the sequence":          {onPacket: func(_ *visit, p *sent) { p.sequence *= 2 }},
		"picture starts late":           {onPacket: inVideo(func(_ *visit, p *sent) { p.isLost = p.at < 8*time.Second })},
		"clock of 1 kHz":                {replace: []string{"/90000", "/1000"}, onPacket: inVideo(func(_ *visit, p *sent) { p.stamp = uint32(p.at.Milliseconds()) })},
		"no last fragment":              {onPacket: inVideo(withoutLastFlag)},
		"extension and padding":         {onPacket: withExtension},
		"stray payload type":            {onPacket: inVideo(func(v *visit, _ *sent) { v.write(sent{packet: packet{50, true, 0, []byte("\x65\x88")}, isVideo: true}) })},
		"stray bytes":                   {onPacket: func(v *visit, _ *sent) { v.out.WriteString("\r\n") }},
		"zeros between frames":          {onPacket: func(v *visit, _ *sent) { v.out.WriteString("\x00\x00$\x00") }, beyondFFmpeg: true},
		"own requests":                  {onPacket: inSound(func(v *visit, _ *sent) { v.out.WriteString("GET_PARAMETER * RTSP/1.0\r\nCSeq: 1\r\n\r\n") })},
		"one fragment of H.265, go2rtc": {isHEVC: true, packetSize: 60_000, onPacket: inVideo(asOneFragment), beyondFFmpeg: true},

		// Sound.
		"sound starts late":          {onPacket: inSound(func(_ *visit, p *sent) { p.isLost = p.at < 8*time.Second })},
		"sound never comes":          {onPacket: inSound(func(_ *visit, p *sent) { p.isLost = true }), hasNoSound: true},
		"sound on a 90 kHz clock":    {onPacket: inSound(func(_ *visit, p *sent) { p.stamp = p.stamp * 45 / 8 })},
		"sound on a clock in ms":     {onPacket: inSound(func(_ *visit, p *sent) { p.stamp /= 16 })},
		"sound skips 1.5 s":          {onPacket: inSound(func(_ *visit, p *sent) { p.stamp += 24_000 * uint32(min(p.at/(7*time.Second), 1)) })},
		"wrong rate in rtpmap":       replacing("/16000/1", "/8000/2"),
		"ADTS in each frame, go2rtc": {onPacket: inSound(withADTS)},
		"only ADTS, go2rtc 1328": {onPacket: inSound(func(v *visit, p *sent) {
			withADTS(v, p)
			p.payload = p.payload[4:]
		})},
		"AAC in two fragments":      {onPacket: inSound(inTwoFragments)},
		"damaged AAC, go2rtc 697":   {onPacket: inSound(func(v *visit, _ *sent) { v.write(sent{packet: packet{97, true, 0, []byte{0xff, 0xff, 1}}}) })},
		"AAC without config":        {replace: []string{";config=1408", ""}, leftOut: errBadSound},
		"G.711 at 16 kHz":           {g711Rate: 16_000, replace: []string{soundSDP, pcmaSDP + "a=rtpmap:8 PCMA/16000\r\n"}, leftOut: unread("G.711 other than 8 kHz mono")},
		"G.711 hides its 16 kHz":    {g711Rate: 16_000, replace: []string{soundSDP, pcmaSDP}, leftOut: errSoundClock},
		"Opus in mono, go2rtc 1506": {replace: []string{"MPEG4-GENERIC/16000", "OPUS/48000"}, leftOut: unread("Opus")},
		"sound is refused":          {replace: []string{":sound", ":missing"}, leftOut: errRefusedSound, beyondFFmpeg: true},
	}
}

func unread(name string) Error { return Error{"srsx cannot read " + name + " sound", useAAC} }

func withoutLastFlag(_ *visit, p *sent) {
	if p.payload[0]&0x1f == 28 {
		p.payload[1] &^= 0x40
	}
}

func withExtension(_ *visit, p *sent) {
	p.flags = 0x30
	p.payload = slices.Concat([]byte{0xbe, 0xde, 0, 1, 0x1f, 1, 2, 3}, p.payload, []byte{7, 7, 3})
}

func asOneFragment(_ *visit, p *sent) {
	p.payload = slices.Concat([]byte{49 << 1, p.payload[1], 0xc0 | p.payload[0]>>1}, p.payload[2:])
}

func withADTS(_ *visit, p *sent) {
	frame, _ := mpeg4audio.ADTSPackets{{Type: 2, SampleRate: 16_000, ChannelConfig: 1, AU: silentFrame()}}.Marshal()
	p.payload = withAUHeader(frame, len(frame))
}

func inTwoFragments(v *visit, p *sent) {
	frame := silentFrame()
	first := *p
	first.isMarked = false
	first.payload = withAUHeader(frame[:2], len(frame))
	v.write(first)

	p.payload = withAUHeader(frame[2:], len(frame))
}

func TestEachHabitPlays(t *testing.T) {
	for name, h := range habits() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cam := &oddCamera{habit: h, film: fakeFilm(h)}
				source, err := play(t, NewClient(cam), h.addressAt("10.0.0.1"))
				if err != nil {
					t.Fatal(err)
				}

				w := watch(t, source, cam.film, 700) // the session's timeout is a minute
				w.requireEvenPictures(t)
				w.requireSound(t, h)
				if source.LeftOut() != h.leftOut {
					t.Errorf("left out: %q; want %q", source.LeftOut(), h.leftOut)
				}
			})
		})
	}
}

// watched has the timestamps of the frames, in ms.
type watched struct{ pictures, sound []int }

// watch requires a header with the film's sets, and then each picture of the film, whole.
func watch(t *testing.T, source *Source, f film, pictures int) (w watched) {
	t.Helper()

	var sets [][]byte
	for len(w.pictures) < pictures {
		m, err := source.Next()
		if err != nil {
			t.Fatalf("after %d pictures: %v", len(w.pictures), err)
		}

		switch p := tag.First(m.Type, m.Data); {
		case m.Type == tag.Video && p.Kind == tag.Header:
			sets, _ = codec.ParameterSets(p.Codec, p.Data)
		case m.Type == tag.Video:
			n := len(w.pictures) % len(f.pictures)
			got := slices.DeleteFunc(slices.Collect(codec.Units(p.Data)), func(unit []byte) bool { return !codec.UnitOf(p.Codec, unit).IsDecisive() })
			if !slices.EqualFunc(slices.Concat(sets, got), slices.Concat(f.sets, f.pictures[n]), bytes.Equal) || (p.Kind == tag.KeyFrame) != (n == 0) {
				t.Fatalf("picture %d is of kind %v, and has the sets %q and the slices %.20q", len(w.pictures), p.Kind, sets, got)
			}
			w.pictures = append(w.pictures, int(m.Timestamp))
		case p.IsFrame():
			if p.Codec == codec.AAC && !bytes.Equal(p.Data, silentFrame()) {
				t.Fatalf("a frame of sound is %x", p.Data)
			}
			if n := len(w.pictures); n > 0 && int(m.Timestamp) > w.pictures[n-1]+1000 {
				t.Fatalf("sound of %d ms follows a picture of %d ms", m.Timestamp, w.pictures[n-1])
			}
			w.sound = append(w.sound, int(m.Timestamp))
		}
	}

	return w
}

func (w watched) requireEvenPictures(t *testing.T) {
	t.Helper()

	for i := 2 * maxTinySteps; i < len(w.pictures); i++ {
		if step := w.pictures[i] - w.pictures[i-1]; step < 50 || step > 150 {
			t.Fatalf("picture %d comes %d ms after the one before", i, step)
		}
	}
}

// requireSound wants the last 30 s without a gap, and in step with the pictures.
func (w watched) requireSound(t *testing.T, h *habit) {
	t.Helper()

	end := w.pictures[len(w.pictures)-1]
	from, _ := slices.BinarySearch(w.sound, end-30_000)
	if wantsSound := !h.hasNoSound && h.leftOut == (Error{}); wantsSound != (from < len(w.sound)) || !slices.IsSorted(w.sound) {
		t.Fatalf("%d frames of sound, of which %d are recent; sorted: %t", len(w.sound), len(w.sound)-from, slices.IsSorted(w.sound))
	}

	if h.batch > 0 && w.sound[0] > w.pictures[0]+250 { // SRS distorts the timestamps of tracks that are further apart
		t.Errorf("the sound starts at %d ms, and the pictures at %d", w.sound[0], w.pictures[0])
	}

	last := end - 30_000
	for _, at := range w.sound[from:] {
		if at-last > 65 {
			t.Fatalf("the sound steps from %d to %d ms", last, at)
		}
		last = at
	}
	if from < len(w.sound) && (last < end-300 || last > end+300) {
		t.Errorf("the sound ends at %d ms, and the pictures at %d", last, end)
	}
}

func TestWrongPasswordGoesOutOnce(t *testing.T) {
	for name, h := range habits() {
		if h.challenge == "" {
			continue
		}

		cam := &oddCamera{habit: h, film: fakeFilm(h)}
		_, err := play(t, NewClient(cam), "rtsp://admin:wrong@camera/a")
		if !errors.Is(err, errLogin) || cam.refusals.Load() != 1 {
			t.Errorf("%s: %v, after %d logins", name, err, cam.refusals.Load())
		}
	}
}

type fleetOf kind.Dialect

func (d fleetOf) Fleet() kind.Fleet { return kind.Fleet{Possible: kind.Dialect(d)} }

func TestOfTwoSoundsOneIsTakenThatTheOriginsCanUse(t *testing.T) {
	for _, c := range []struct {
		noG711       bool
		second, want string
	}{
		{true, soundSDP, codec.AAC},
		{false, soundSDP, codec.PCMA},
		{true, soundSDP + "a=sendonly\r\n", codec.PCMA},
		{true, soundSDP + "a=control:missing\r\n", codec.PCMA},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := replacing(soundSDP, pcmaSDP+c.second)
			client := NewClient(&oddCamera{habit: h, film: fakeFilm(h)})
			client.Origins = fleetOf{NoG711: c.noG711}

			source, err := play(t, client, h.addressAt("10.0.0.1"))
			if err != nil {
				t.Fatal(err)
			}

			if got := tag.First(tag.Audio, source.AnnouncedSound()).Codec; got != c.want {
				t.Errorf("%+v: the sound is %s", c, got)
			}
		})
	}
}

func TestOfTwoVideosOneIsTakenThatTheOriginsCanUse(t *testing.T) {
	for noH265, want := range map[bool]string{true: codec.H264, false: codec.H265} {
		synctest.Test(t, func(t *testing.T) {
			h := replacing(videoSDP, "m=video 0 RTP/AVP 96\r\na=rtpmap:96 H265/90000\r\n"+otherSDP+videoSDP)
			client := NewClient(&oddCamera{habit: h, film: fakeFilm(h)})
			client.Origins = fleetOf{NoH265: noH265}

			_, err := play(t, client, h.addressAt("10.0.0.1"))
			if tookH264 := err == nil; tookH264 != noH265 { // the other track is silent
				t.Errorf("want the track with %s; the error is %v", want, err)
			}
		})

		program := transportStream{out: &output{}, prefersH264: noH265}
		program.readProgram([]byte("\x24\xe1\x00\xf0\x00\x1b\xe1\x01\xf0\x00"))
		if got := program.video.sets.codec; got != want {
			t.Errorf("of MPEG-TS it takes %s; want %s", got, want)
		}
	}
}
