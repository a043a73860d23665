package rtsp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy/transport/rtspwire"
)

// description is an SDP (RFC 8866).
type description struct {
	tracks []track
	text   string // to pass on: without the author's addresses and keys, and with the controls of controlOf
}

// track is a media section, with its first format.
type track struct {
	kind        string // video, audio or application
	control     string // the author's
	payloadType int
	codec       string // in upper case; may be empty for a static payload type
	rate        int    // of its clock, in Hz; above 0
	fmtp        string
}

func controlOf(index int) string { return "trackID=" + strconv.Itoa(index) }

func parseDescription(sdp string) (d description, err error) {
	var lines []string

	for line := range strings.FieldsFuncSeq(sdp, func(r rune) bool { return r == '\r' || r == '\n' || r == 0 }) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if len(d.tracks) > 0 {
			d.tracks[len(d.tracks)-1].readAttribute(name, strings.TrimSpace(value))
		}

		switch {
		case strings.HasPrefix(name, "m="):
			fields := strings.Fields(name)
			if len(fields) < 4 || len(d.tracks) == maxTracks {
				return d, errDescription
			}

			lines = appendControl(lines, len(d.tracks)-1)
			lines = append(lines, fields[0]+" 0 RTP/AVP "+strings.Join(fields[3:], " "))

			payloadType := rtspwire.Number(fields[3])
			d.tracks = append(d.tracks, track{kind: fields[0][len("m="):], payloadType: payloadType, rate: staticRate(payloadType)})
		case strings.HasPrefix(name, "o="):
			lines = append(lines, "o=- 0 0 IN IP4 127.0.0.1")
		case strings.HasPrefix(name, "c="):
			lines = append(lines, "c=IN IP4 0.0.0.0")
		case !slices.Contains([]string{"a=control", "a=key-mgmt", "a=crypto"}, strings.ToLower(name)):
			lines = append(lines, line)
		}
	}

	if len(d.tracks) == 0 {
		return d, errDescription
	}

	d.text = strings.Join(appendControl(lines, len(d.tracks)-1), "\r\n") + "\r\n"

	return d, nil
}

// appendControl ends the section of a track. The section of the session has the index -1.
func appendControl(lines []string, index int) []string {
	if index < 0 {
		return lines
	}

	return append(lines, "a=control:"+controlOf(index))
}

// staticRate returns the clock of a format that needs no rtpmap (RFC 3551, section 6).
func staticRate(payloadType int) int {
	const l16Stereo, l16Mono, mpegAudio, lastAudio = 10, 11, 14, 18

	switch {
	case payloadType == l16Stereo || payloadType == l16Mono:
		return 44_100
	case payloadType <= lastAudio && payloadType != mpegAudio:
		return 8000
	default:
		return 90_000
	}
}

func (t *track) readAttribute(name, value string) {
	_, rest, _ := strings.Cut(value, " ")
	isFirstFormat := rtspwire.Number(value) == t.payloadType

	switch {
	case name == "a=control":
		t.control = value
	case name == "a=fmtp" && isFirstFormat:
		t.fmtp = rest
	case name == "a=rtpmap" && isFirstFormat:
		codec, rate, _ := strings.Cut(rest, "/")
		t.codec = strings.ToUpper(strings.TrimSpace(codec))
		t.rate = cmp.Or(rtspwire.Number(rate), t.rate)
	}
}

// declareFragments gives H.264 the packetization mode 1 if its author names none. That would mean mode 0, in which
// programs on gortsplib refuse UDP. But SRS sends fragments, and mode 1 includes mode 0 (RFC 6184, section 5.4).
func (d *description) declareFragments() {
	const sectionStart = "\nm="

	sections := strings.Split("\n"+d.text, sectionStart) // the first is that of the session

	for i := range d.tracks {
		t := &d.tracks[i]
		if _, hasMode := rtspwire.Parameters(t.fmtp)["packetization-mode"]; hasMode || t.codec != "H264" {
			continue
		}

		t.fmtp = strings.TrimSuffix("packetization-mode=1;"+t.fmtp, ";")
		name := "a=fmtp:" + strconv.Itoa(t.payloadType) + " "

		lines := slices.DeleteFunc(strings.Split(sections[i+1], "\n"), func(line string) bool { return strings.HasPrefix(line, name) })
		control := slices.Index(lines, "a=control:"+controlOf(i)+"\r")
		sections[i+1] = strings.Join(slices.Insert(lines, control, name+t.fmtp+"\r"), "\n")
	}

	d.text = strings.Join(sections, sectionStart)[1:]
}

// hasPictures is false for MPEG-TS, whose packets mark no frames.
func (t *track) hasPictures() bool {
	const mpegTS = 33
	return t.kind == "video" && t.payloadType != mpegTS
}

// trackAt returns the index of the track with a URL, or -1. Clients put its control after the path or after the query.
func (d *description) trackAt(url string) int {
	if len(d.tracks) == 1 {
		return 0
	}

	path, _, _ := strings.Cut(url, "?")

	return slices.IndexFunc(d.tracks, func(t track) bool {
		return url == t.control || strings.HasSuffix(url, "/"+t.control) || strings.HasSuffix(path, "/"+t.control)
	})
}

// hasSameDecoder reports whether a player of one track can go on with the other.
func hasSameDecoder(a, b track) bool {
	hasSameConfig := strings.EqualFold(rtspwire.Parameters(a.fmtp)["config"], rtspwire.Parameters(b.fmtp)["config"])
	return a.kind == b.kind && a.payloadType == b.payloadType && a.codec == b.codec && a.rate == b.rate && hasSameConfig
}
