package camera

import (
	"cmp"
	"slices"
	"strings"

	"srsx/proxy/transport/rtspwire"
)

// A description may have more of these. They are skipped.
const (
	maxTracks  = 64
	maxFormats = 16 // of one track
)

// description is what srsx needs of an SDP (RFC 8866). As in ffmpeg, no line is required, their order is free,
// and a wrong one harms nothing else.
type description struct {
	base   string // the target of requests for all tracks
	tracks []*offer
}

// offer is a track of video or sound in a description.
type offer struct {
	isVideo    bool
	isSecure   bool // its profile is SRTP
	isSendOnly bool
	formats    []format

	control       string
	crypto        string // RFC 4568
	keyManagement string // RFC 4567
}

// format is one payload type of a track.
type format struct {
	payloadType int
	rtpmap      string // such as H264/90000
	fmtp        string
}

// parseDescription reads the answer to a DESCRIBE of a target.
func parseDescription(m rtspwire.Message, target string) description {
	d := description{base: cmp.Or(m.Header.Get("Content-Base"), target)}
	fmtps := make(map[int]string) // some cameras put that line under another track

	head := &offer{}
	current := head
	for line := range strings.FieldsFuncSeq(string(m.Body), func(r rune) bool { return r == '\r' || r == '\n' || r == 0 }) {
		kind, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		name, attribute, _ := strings.Cut(value, ":")

		if kind == "m" {
			current = d.addTrack(strings.Fields(value))
			current.keyManagement = head.keyManagement
		}
		if kind == "a" {
			current.set(name, strings.TrimSpace(attribute), fmtps)
		}
	}

	if IsAddress(head.control) {
		d.base = head.control
	}
	for _, track := range d.tracks {
		for i, f := range track.formats {
			track.formats[i].fmtp = cmp.Or(f.fmtp, fmtps[f.payloadType])
		}
	}

	return d
}

// addTrack takes the kind, port, profile and payload types of an m= line. It lists only video and sound.
func (d *description) addTrack(fields []string) *offer {
	if len(fields) < 4 || len(d.tracks) == maxTracks {
		return &offer{}
	}

	kind := strings.ToLower(fields[0])
	track := &offer{isVideo: kind == "video", isSecure: strings.Contains(fields[2], "SAVP")}
	for _, text := range fields[3:min(len(fields), 3+maxFormats)] {
		track.formats = append(track.formats, format{payloadType: rtspwire.Number(text), rtpmap: staticFormat(rtspwire.Number(text))})
	}

	if track.isVideo || kind == "audio" {
		d.tracks = append(d.tracks, track)
	}
	return track
}

// staticFormat names a payload type that needs no rtpmap (RFC 3551, section 6).
func staticFormat(payloadType int) string {
	return map[int]string{0: "PCMU/8000", 8: "PCMA/8000", 9: "G722", 14: "MPA", 26: "JPEG", 32: "MPV", 33: "MP2T"}[payloadType]
}

// set takes an a= line.
func (o *offer) set(name, value string, fmtps map[int]string) {
	rest := strings.TrimSpace(strings.TrimLeft(value, "0123456789")) // after a payload type

	switch strings.ToLower(name) {
	case "control":
		o.control = value
	case "sendonly":
		o.isSendOnly = true
	case "crypto":
		o.crypto = cmp.Or(o.crypto, rest)
	case "key-mgmt":
		o.keyManagement = strings.TrimPrefix(value, "mikey ")
	case "rtpmap":
		f := o.formatOf(rtspwire.Number(value))
		f.rtpmap = rest
	case "fmtp":
		f := o.formatOf(rtspwire.Number(value))
		f.fmtp = rest
		fmtps[rtspwire.Number(value)] = rest
	}
}

// formatOf returns the format that a line is about. A wrong number means the first one, if that still lacks lines.
func (o *offer) formatOf(payloadType int) *format {
	i := slices.IndexFunc(o.formats, func(f format) bool { return f.payloadType == payloadType })

	switch {
	case i >= 0:
		return &o.formats[i]
	case len(o.formats) > 0 && o.formats[0].rtpmap == "":
		return &o.formats[0]
	default:
		return &format{}
	}
}

// isBackChannel reports whether a track is for sound to the camera (ONVIF Streaming Specification, section 5.3).
// Some cameras mark what they send in the same way, so the mark counts only beside sound without it.
func (d *description) isBackChannel(track *offer) bool {
	isPlainSound := func(other *offer) bool { return !other.isVideo && !other.isSendOnly }
	return !track.isVideo && track.isSendOnly && slices.ContainsFunc(d.tracks, isPlainSound)
}

// prefer lets the first track with a codec change places with the first track of its kind.
func (d *description) prefer(codec string) {
	for i, o := range d.tracks {
		if name, _, _ := o.formats[0].split(); name != codec || d.isBackChannel(o) {
			continue
		}

		first := slices.IndexFunc(d.tracks, func(other *offer) bool { return other.isVideo == o.isVideo && !d.isBackChannel(other) })
		d.tracks[first], d.tracks[i] = o, d.tracks[first]

		return
	}
}

// targetOf joins texts and parses none, so a camera gets back its own spelling of a track.
func (d *description) targetOf(track *offer) string {
	switch control := track.control; {
	case IsAddress(control):
		return control
	case control == "", control[0] == '?', control[0] == '/', strings.HasSuffix(d.base, "/"):
		return d.base + control
	default:
		return d.base + "/" + control
	}
}

// split returns the encoding name in upper case, the clock rate and the channels. Those may be 0.
func (f format) split() (name string, rate, channels int) {
	parts := strings.Split(f.rtpmap+"//", "/")
	return strings.ToUpper(strings.TrimSpace(parts[0])), rtspwire.Number(parts[1]), rtspwire.Number(parts[2])
}

// displayName never returns the camera's own text, which could repeat a secret.
func (f format) displayName() string {
	name, _, _ := f.split()
	name, _, _ = strings.Cut(name, "-")

	return cmp.Or(map[string]string{
		"JPEG": "M-JPEG", "MP4V": "MPEG-4", "MPV": "MPEG-1 or MPEG-2", "H263": "H.263", "AV1": "AV1", "VP8": "VP8", "VP9": "VP9",
		"PCMA": "G.711 other than 8 kHz mono", "PCMU": "G.711 other than 8 kHz mono", "G722": "G.722", "G726": "G.726",
		"MP4A": "AAC as LATM", "MPA": "MP2 or MP3", "OPUS": "Opus", "L16": "PCM",
	}[name], "unknown")
}
