package camera

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pion/srtp/v3"

	"srsx/proxy/media/aac"
	"srsx/proxy/transport/rtspwire"
	"srsx/test/kit/clips"
)

const (
	pictureTime = 100 * time.Millisecond
	srtpKey     = "a key of exactly thirty bytes."

	plainSDP = "v=0\r\no=- 1 1 IN IP4 10.0.0.1\r\ns=Camera\r\nc=IN IP4 0.0.0.0\r\nt=0 0\r\na=control:*\r\n" + videoSDP + soundSDP
	videoSDP = "m=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\n" + avcFmtp + "a=control:picture\r\n"
	avcFmtp  = "a=fmtp:96 packetization-mode=1;sprop-parameter-sets={sps},{pps}\r\n"
	soundSDP = "m=audio 0 RTP/AVP 97\r\na=rtpmap:97 MPEG4-GENERIC/16000/1\r\n" +
		"a=fmtp:97 streamtype=5;mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config=1408\r\na=control:sound\r\n"
)

// film is one GOP. Each picture has two slices.
type film struct {
	sets     [][]byte // the SPS and PPS come last
	pictures [][][]byte
}

// fakeFilm cannot be decoded, and needs no ffmpeg.
func fakeFilm(h *habit) film {
	f := film{sets: [][]byte{[]byte("\x67\x42\xc0\x0b\xda\x0a\x37\xe4"), []byte("\x68\xce\x0f\xc8")}}
	heads := [][]string{{"\x65\x88", "\x65\x08"}, {"\x41\x9a", "\x41\x08"}}
	if h.isHEVC {
		f.sets = [][]byte{[]byte("\x40\x01\x0c"), []byte("\x42\x01\x01\x01\x60" + strings.Repeat("\x90", 12)), []byte("\x44\x01\xc1")}
		heads = [][]string{{"\x26\x01\xaf", "\x26\x01\x2f"}, {"\x02\x01\xd0", "\x02\x01\x50"}}
	}

	for n := range 10 {
		data := strings.Repeat(string(rune('a'+n)), 500/(n+1))
		f.pictures = append(f.pictures, [][]byte{[]byte(heads[min(n, 1)][0] + data), []byte(heads[min(n, 1)][1] + data)})
	}
	return f
}

// oddCamera has one habit. Otherwise it is strict: it checks the login, the session and the targets, and hangs up
// when the session expires.
type oddCamera struct {
	*habit

	film     film
	refusals atomic.Int32 // of signed requests
}

func (c *oddCamera) DialContext(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go c.serve(far)

	return near, nil
}

// exchange is a request and the answer to it.
type exchange struct {
	method, target string
	header         textproto.MIMEHeader

	status, fields, body string
}

// visit is one connection to the camera.
type visit struct {
	*oddCamera

	out      bytes.Buffer
	address  string
	nonce    string
	channels map[bool]int // by "is video"
	expires  time.Time
	tick     <-chan time.Time
	ticks    int
	frames   int // of sound
	numbers  [2]uint16
	keys     *srtp.Context
	muxer    *clips.TSWriter
	muxed    bytes.Buffer
}

func (c *oddCamera) serve(conn net.Conn) {
	defer conn.Close()

	v := &visit{oddCamera: c, nonce: "n", channels: make(map[bool]int)}
	v.keys, _ = srtp.CreateContext([]byte(srtpKey[:16]), []byte(srtpKey[16:]), srtp.ProtectionProfileAes128CmHmacSha1_80)
	requests := make(chan *exchange, 100)
	go readRequests(conn, requests)

	for v.expires.IsZero() || time.Now().Before(v.expires) {
		select {
		case x := <-requests:
			if x == nil || x.method == "TEARDOWN" {
				return
			}

			// An answer leaves with the next picture. A socket gives two writes to one read, but a pipe does not,
			// so a picture behind an answer would wait for a second batch.
			isPlaying := v.tick != nil
			v.reply(x)
			if isPlaying {
				continue
			}
		case <-v.tick:
			v.sendMedia()
		}

		if v.ticks == 0 || (v.ticks-1)%max(v.batch, 1) == 0 {
			_, _ = v.out.WriteTo(conn) // the reader notices the end
		}
	}
}

func readRequests(conn net.Conn, requests chan<- *exchange) {
	defer close(requests)

	reader := textproto.NewReader(bufio.NewReader(conn))
	for {
		line, _ := reader.ReadLine()
		header, err := reader.ReadMIMEHeader()
		if err != nil {
			return
		}

		method, target, _ := strings.Cut(strings.TrimSuffix(line, " RTSP/1.0"), " ")
		if method != "RTSP/1.0" {
			requests <- &exchange{method: method, target: target, header: header, status: "200 OK"}
		}
	}
}

func (v *visit) reply(x *exchange) {
	if v.isSigned(x) {
		v.perform(x)
	} else {
		v.refusals.Add(int32(len(x.header["Authorization"])))
		x.status = "401 Unauthorized"
		x.fields = "WWW-Authenticate: " + cmp.Or(v.challenge, `Digest realm="c", nonce="{nonce}"`) + "\r\n"
	}
	if v.onAnswer != nil {
		v.onAnswer(v, x)
	}

	body := v.spell(x.body)
	head := fmt.Sprintf("RTSP/1.0 %s\r\nCSeq: %s\r\n%sContent-Length: %d\r\n\r\n", x.status, x.header.Get("CSeq"), x.fields, len(body))
	v.out.WriteString(v.spell(head) + body)
}

// spell applies the habit's replacements, and fills in the placeholders.
func (v *visit) spell(text string) string {
	sets := v.film.sets
	encode := base64.StdEncoding.EncodeToString
	if v.isHEVC {
		text = strings.NewReplacer("H264", "H265", avcFmtp, "a=fmtp:96 sprop-vps={vps};sprop-sps={sps};sprop-pps={pps}\r\n").Replace(text)
	}

	return strings.NewReplacer(
		"{nonce}", v.nonce, "{address}", v.address, "{bare}", strings.TrimPrefix(v.address, "rtsp://"), "{key}", encode([]byte(srtpKey)),
		"{vps}", encode(sets[0]), "{sps}", encode(sets[len(sets)-2]), "{pps}", encode(sets[len(sets)-1]),
		"{unpadded}", base64.RawStdEncoding.EncodeToString(sets[0])+","+base64.RawStdEncoding.EncodeToString(sets[1]),
		"{joined}", encode(slices.Concat([]byte("\x00\x00\x00\x01"), bytes.Join(sets, []byte("\x00\x00\x00\x01")))),
	).Replace(strings.NewReplacer(v.replace...).Replace(text))
}

var digestField = regexp.MustCompile(`(\w+)="?([^",]*)`)

func (v *visit) isSigned(x *exchange) bool {
	password := cmp.Or(v.password, "right")
	if strings.HasPrefix(v.challenge, "Basic") && !strings.Contains(v.challenge, "Digest") {
		return x.header.Get("Authorization") == "Basic "+base64.StdEncoding.EncodeToString([]byte("admin:"+password))
	}

	got := make(map[string]string)
	for _, pair := range digestField.FindAllStringSubmatch(x.header.Get("Authorization"), -1) {
		got[pair[1]] = pair[2]
	}

	hash := func(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }
	if strings.HasSuffix(v.challenge, "SHA-256") {
		hash = func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
	}

	key := hash("admin:c:" + password)
	if strings.Contains(v.challenge, "-sess") {
		key = hash(key + ":" + v.nonce + ":" + got["cnonce"])
	}

	nonces := v.nonce
	if strings.Contains(v.challenge, "qop") {
		nonces += ":" + got["nc"] + ":" + got["cnonce"] + ":" + got["qop"]
	}

	hasOpaque := strings.Contains(v.challenge, "opaque") == (got["opaque"] == "o")
	return hasOpaque && got["response"] == hash(key+":"+nonces+":"+hash(x.method+":"+x.target))
}

func (v *visit) perform(x *exchange) {
	if len(v.channels) > 0 && x.header.Get("Session") != "4711" {
		x.status = "454 Session Not Found"
		return
	}
	if !v.expires.IsZero() {
		v.expires = time.Now().Add(cmp.Or(v.timeout, time.Minute))
	}

	switch x.method {
	case "OPTIONS":
		x.fields = "Public: DESCRIBE, SETUP, PLAY, GET_PARAMETER\r\n"
	case "DESCRIBE":
		v.address = x.target
		x.fields = "Content-Base: {address}/\r\nContent-Type: application/sdp\r\n"
		x.body = plainSDP
		if !strings.HasSuffix(x.target, cmp.Or(v.path, "/a")) {
			x.status = "404 Not Found"
		}
	case "SETUP":
		v.setUp(x)
	case "PLAY":
		v.tick = time.Tick(pictureTime)
		v.expires = time.Now().Add(cmp.Or(v.timeout, time.Minute))
	}
}

func (v *visit) setUp(x *exchange) {
	_, channels, _ := strings.Cut(x.header.Get("Transport"), "interleaved=")
	isVideo := x.target == v.spell(cmp.Or(v.videoTarget, "{address}/picture"))
	if isVideo || strings.HasSuffix(x.target, "sound") {
		v.channels[isVideo] = rtspwire.Number(channels)
	} else if !strings.HasSuffix(x.target, "other") {
		x.status = "404 Not Found"
	}

	x.fields = "Session: 4711;timeout=60\r\nTransport: RTP/AVP/TCP;unicast;interleaved=" + channels + "\r\n"
}

// sent is an RTP packet before it goes out.
type sent struct {
	packet

	isVideo  bool
	at       time.Duration // since PLAY
	flags    byte          // of the first byte
	sequence uint16
	isLost   bool
}

// sendMedia sends one picture, and the sound of its time.
func (v *visit) sendMedia() {
	at := time.Duration(v.ticks) * pictureTime
	units := slices.Clone(v.film.pictures[v.ticks%len(v.film.pictures)])
	if v.ticks%len(v.film.pictures) == 0 && !v.setsOnlyInSDP {
		units = slices.Concat(v.film.sets, units)
	}
	if v.onPicture != nil {
		units = v.onPicture(units)
	}
	v.ticks++

	if v.isTS {
		v.sendTS(at, units)
		return
	}

	var payloads [][]byte
	for _, unit := range units {
		payloads = append(payloads, v.fragmentsOf(unit)...)
	}
	for i, payload := range payloads {
		p := packet{payloadType: 96, isMarked: i == len(payloads)-1, stamp: 1<<32 - 1e5 + uint32(at.Milliseconds()*90), payload: payload}
		v.send(sent{packet: p, isVideo: true, at: at})
	}

	v.sendSound(at)
}

func (v *visit) fragmentsOf(unit []byte) (payloads [][]byte) {
	size := cmp.Or(v.packetSize, 200)
	if len(unit) <= size {
		return [][]byte{unit}
	}

	head, data := []byte{unit[0]&0xe0 | 28, unit[0] & 0x1f}, unit[1:]
	if v.isHEVC {
		head, data = []byte{49 << 1, unit[1], unit[0] >> 1}, unit[2:]
	}
	for part := range slices.Chunk(data, size) {
		payloads = append(payloads, slices.Concat(head, part))
	}

	payloads[0][len(head)-1] |= 0x80
	payloads[len(payloads)-1][len(head)-1] |= 0x40
	return payloads
}

func silentFrame() []byte {
	config, _ := aac.Parse([]byte{0x14, 0x08})
	return config.Silence()
}

func withAUHeader(frame []byte, size int) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0, 16}, uint16(size<<3)), frame...)
}

func (v *visit) sendSound(until time.Duration) {
	p := packet{payloadType: 97, isMarked: true, payload: withAUHeader(silentFrame(), len(silentFrame()))}
	samples, length := 1024, 64*time.Millisecond
	if v.g711Rate > 0 {
		samples, length = v.g711Rate/25, 40*time.Millisecond
		p = packet{payloadType: 8, payload: bytes.Repeat([]byte{0xd5}, samples)}
	}

	for ; time.Duration(v.frames)*length <= until; v.frames++ {
		p.stamp = uint32(v.frames * samples)
		v.send(sent{packet: p, at: until})
	}
}

func (v *visit) sendTS(at time.Duration, units [][]byte) {
	if v.muxer == nil {
		v.muxer, _ = clips.NewTSWriter(&v.muxed, clips.Kind{GOP: time.Second, HEVC: v.isHEVC})
	}

	_ = v.muxer.Write(clips.Frame{DTS: at, PTS: at, Units: units}) // the test would miss its media
	for ; time.Duration(v.frames)*64*time.Millisecond/3 <= at; v.frames++ {
		soundAt := time.Duration(v.frames) * 64 * time.Millisecond / 3
		_ = v.muxer.Write(clips.Frame{Track: clips.Sound, DTS: soundAt, PTS: soundAt, Units: [][]byte{silentFrame()}})
	}

	for v.muxed.Len() > 0 {
		v.send(sent{payloadType: 33, payload: v.muxed.Next(7 * 188), isVideo: true})
	}
}

func (v *visit) send(p sent) {
	track := 0
	if p.isVideo {
		track = 1
	}
	v.numbers[track]++
	p.sequence = v.numbers[track]

	if v.onPacket != nil {
		v.onPacket(v, &p)
	}
	v.write(p)
}

func (v *visit) write(p sent) {
	channel, isSetUp := v.channels[p.isVideo]
	if !isSetUp || p.isLost {
		return
	}

	b := []byte{0x80 | p.flags, byte(p.payloadType)}
	if p.isMarked {
		b[1] |= 0x80
	}
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, p.sequence), p.stamp)
	b = slices.Concat(b, []byte{0, 0, 1, byte(p.payloadType)}, p.payload)
	if v.encrypts {
		b, _ = v.keys.EncryptRTP(nil, b, nil)
	}

	v.out.Write(binary.BigEndian.AppendUint16([]byte{'$', byte(channel)}, uint16(len(b))))
	v.out.Write(b)
}
