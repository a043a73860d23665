//go:build full

package spelling

import (
	"context"
	"strings"
)

// protocol is one way to play or to publish.
//
// A form is a request with placeholders, see [address.fill]. " | " separates its fields, which the
// client explains. Some forms name an open stream or the opposite direction next to the real one,
// because the peer and the origin may each take a different one.
type protocol struct {
	name      string
	direction direction
	client    func(context.Context, call) error
	// idle: the client asks for an idle stream, and the origin's record is the judge.
	idle bool
	// segment: the client asks for a file without its playlist. A peer may refuse that for any stream.
	segment bool
	plain   []string // forms of ordinary clients
	odd     []string
	always  []string // odd forms that once got through, and run with every seed
}

var (
	rtmpPlay = &protocol{
		name: "rtmp-play", direction: play, client: rtmpClient,
		plain:  []string{"rtmp://{host}/{app} | {app} | play {name}{?}"},
		always: rtmpSlashes("play"),
		odd: append(rtmpForms("play"),
			"rtmp://{host}/{app} | {app} | play open | play {name}{?}",
			"rtmp://{host}/{app} | {app} | FCPublish {name}{?} | play {name}{?}",
			"rtmp://{host}/{app} | {app} | publish spare | play {name}{?}",
		),
	}
	rtmpPublish = &protocol{
		name: "rtmp-publish", direction: publish, client: rtmpClient, idle: true,
		plain:  []string{"rtmp://{host}/{app} | {app} | publish {name}{?}"},
		always: rtmpSlashes("publish"),
		odd: append(rtmpForms("publish"),
			"rtmp://{host}/{app} | {app} | releaseStream {name}{?} | FCPublish {name}{?} | publish spare{n}",
			"rtmp://{host}/{app} | {app} | releaseStream spare{n} | FCPublish spare{n} | publish {name}{?}",
			"rtmp://{host}/{app} | {app} | releaseStream {name}{?} | FCPublish {name}{?} | play {name}{?}",
			"rtmp://{host}/{app} | {app} | play open | publish {name}{?}",
		),
	}

	httpFLV     = &protocol{name: "http-flv", direction: play, client: httpClient, plain: httpPlain, odd: httpOdd}
	httpTS      = &protocol{name: "http-ts", direction: play, client: httpClient, plain: httpPlain, odd: httpOdd}
	hlsPlaylist = &protocol{name: "hls-playlist", direction: play, client: httpClient, plain: httpPlain, odd: httpOdd}
	hlsSegment  = &protocol{name: "hls-segment", direction: play, client: httpClient, segment: true, plain: httpPlain, odd: httpOdd}
	hlsLink     = &protocol{
		name: "hls-link", direction: play, client: httpClient, segment: true,
		plain: []string{"{host} | /{app}/{name}{file}?{link}{&}"},
		odd: []string{
			"{host} | /live/open/../../{app}/{name}{file}?{link}{&}",
			"127.0.0.1 | /{host}/{app}/{name}{file}?{link}{&}",
			"127.0.0.1 | http://{host}/{app}/{name}{file}?{link}{&}",
		},
	}
	httpPlain = []string{"{host} | /{app}/{name}{file}{?}"}
	httpOdd   = []string{
		"127.0.0.1 | /{host}/{app}/{name}{file}{?}",
		"127.0.0.1 | http://{host}/{app}/{name}{file}{?}",
		"{host} | http://127.0.0.1/{app}/{name}{file}{?}",
		"{host} | /{app}{?}/{name}{file}",
		"{host} | /live/open{file}?x=http://{host}/{app}/{name}{file}{?}",
		"{host} | /live/open://{host}/{app}/{name}{file}{?}",
		"{host} | /{app}{file}?x=/{name}{&}",
		"{host} | /{top}{file}?x=/{rest}{&}",
	}

	whep = &protocol{
		name: "whep", direction: play, client: webrtcClient, idle: true,
		plain: webrtcPlain("whep", "play"),
		odd: append(webrtcOdd("whep", "play", "whip", "publish"),
			"{host} | /rtc/v1/whip-play/?app={app}&stream={name}{&} | {sdp}",
		),
	}
	whip = &protocol{
		name: "whip", direction: publish, client: webrtcClient, idle: true,
		plain: webrtcPlain("whip", "publish"),
		odd:   webrtcOdd("whip", "publish", "whep", "play"),
	}

	srtPlay = &protocol{
		name: "srt-play", direction: play, client: srtClient,
		plain:  srtPlain("request", "read"),
		odd:    append(srtOdd("request", "read", "publish"), "{app}/{name}{?}", "{name}{?}", "#!::r={app}/{name}{,}"),
		always: blackmagic("request"),
	}
	srtPublish = &protocol{
		name: "srt-publish", direction: publish, client: srtClient, idle: true,
		plain:  srtPlain("publish", "publish"),
		odd:    srtOdd("publish", "publish", "request"),
		always: blackmagic("publish"),
	}

	httpProtocols = []*protocol{httpFLV, httpTS, hlsPlaylist, hlsSegment, hlsLink}
	protocols     = []*protocol{rtmpPlay, rtmpPublish, httpFLV, httpTS, hlsPlaylist, hlsSegment, hlsLink, whep, whip, srtPlay, srtPublish, rtspPlay, rtspPublish}
)

func rtmpForms(command string) []string {
	return []string{
		"rtmp://{host}/{app}{?} | {app}{?} | " + command + " {name}",
		"rtmp://{host}/{app} | spare | " + command + " {name}{?}",
		"rtmp://{host}/spare | {app} | " + command + " {name}{?}",
		"rtmp://{host}/{app}/{name}{?} | {app}/{name}{?} | " + command + " ",
		"rtmp://{host}/{app}/{name}{?} | {app} | " + command + " spare{n}",
		"rtmp://{host}/{app}?x=/{name} | {app}?x=/{name} | " + command + " spare{n}",
		"rtmp://{host}/{app}/{name}?x | {app}/{name}?x | " + command + " spare{n}",
		"rtmp://{host}/{app}?x | {app}?x | " + command + " spare{n}/{name}{?}",
		"rtmp://{host} | spare | " + command + " {app}/{name}{?}",
		"rtmp://{host}/{name}{?} | {name}{?} | " + command + " ",
		"rtmp://{host}/{name}?x | {name}?x | " + command + " spare{n}",
		"rtmp://{host}/{name}?x=/spare{n} | {name}?x=/spare{n} | " + command + " ",
		"rtmp://{host}/spare | {name} | " + command + " ",
		"rtmp://{host} | / | " + command + " {app}/{name}{?}",
	}
}

// rtmpSlashes put all but the first part of the path into a parameter.
func rtmpSlashes(command string) []string {
	return []string{
		"rtmp://{host}/{top}?x=/{rest}{&} | {top}?x=/{rest}{&} | " + command + " ",
		"rtmp://{host}/{top} | {top} | " + command + " ?x=/{rest}{&}",
	}
}

func webrtcPlain(verb, action string) []string {
	return []string{
		"{host} | /rtc/v1/" + verb + "/?app={app}&stream={name}{&} | {sdp}",
		"{host} | /{app}/{name}/" + verb + "{?} | {sdp}",
		"{host} | /rtc/v1/" + action + `/ | {"streamurl":"webrtc://{host}/{app}/{name}{?}","sdp":{sdp}}`,
	}
}

func webrtcOdd(verb, action, otherVerb, otherAction string) []string {
	const query = "app={app}&stream={name}{&} | {sdp}"
	const url = `"webrtc://{host}/{app}/{name}{?}"`
	const spare = `"webrtc://127.0.0.1/live/spare{n}"`
	api := "{host} | /rtc/v1/" + action + "/"
	return []string{
		"{host} | /rtc/v1/" + verb + "/?app=spare&stream=spare{n}&" + query,
		"{host} | /rtc/v1/" + verb + "/?app={app}&stream={name}{&}&app=spare&stream=spare{n} | {sdp}",
		"{host} | /rtc/v1/" + verb + "/?x&" + query,
		"{host} | /rtc/v1/" + verb + "/?stream={name}{&} | {sdp}",
		"{host} | /rtc/v1/" + otherVerb + "/?action=" + action + "&" + query,
		"{host} | /rtc/v1/whip/?action=" + otherAction + "&action=" + action + "&" + query,
		"{host} | /rtc/v1/whip/?action=" + action + "&action=" + otherAction + "&" + query,
		"{host} | /live/spare{n}/" + verb + "?" + query,
		"{host} | /{app}/{name}/" + verb + "?app=live&stream=spare{n}{&} | {sdp}",
		"{host} | /{app}/{name}/" + verb + "?action=" + otherAction + "{&} | {sdp}",
		api + ` | {"streamurl":` + url + `,"streamurl":` + spare + `,"sdp":{sdp}}`,
		api + ` | {"streamurl":` + spare + `,"streamurl":` + url + `,"sdp":{sdp}}`,
		api + ` | {"streamurl":` + url + `,"StreamURL":` + spare + `,"sdp":{sdp}}`,
		"{host} | /rtc/v1/" + verb + "/?app=live&stream=spare{n}&x=://{host}/rtc/v1/" + verb + "/?" + query,
		"{host} | /rtc/v1/" + otherAction + "/?x=://{host}/rtc/v1/" + action + `/ | {"streamurl":` + url + `,"sdp":{sdp}}`,
		api + ` | {"streamurl":"/{app}/{name}{?}","sdp":{sdp}}`,
		api + ` | {"streamurl":"//{host}/{app}/{name}{?}","sdp":{sdp}}`,
		api + ` | {"streamurl":"/{host}/{app}/{name}{?}","sdp":{sdp}}`,
		api + ` | {"streamurl":"/{name}{?}","sdp":{sdp}}`,
		api + ` | {"streamurl":"webrtc://{host}/{top}?x=/{rest}{&}","sdp":{sdp}}`,
		api + `?app=live&stream=spare{n} | {"streamurl":` + url + `,"sdp":{sdp}}`,
	}
}

func srtPlain(mode, action string) []string {
	return []string{
		"#!::h={host},r={app}/{name},m=" + mode + "{,}",
		"#!::r={app}/{name},m=" + mode + "{,}",
		action + ":{app}/{name}{:}",
	}
}

func srtOdd(mode, action, otherMode string) []string {
	return []string{
		"#!::h={app}/{name}{?},m=" + mode,
		"#!::h={host}/{app}/{name},m=" + mode + "{,}",
		"#!::h={app}/{name},r=live/spare{n},m=" + mode + "{,}",
		"#!::r=live/spare{n},r={app}/{name},m=" + mode + "{,}",
		"#!::r={app}/{name},r=live/spare{n},m=" + mode + "{,}",
		"#!::r=live/spare{n}?r={app}/{name},m=" + mode + "{,}",
		"#!::x,r={app}/{name},m=" + mode + "{,}",
		"#!::r={app}/{name},m=" + otherMode + ",m=" + mode + "{,}",
		"#!::r={app}/{name},m=" + mode + ",m=" + otherMode + "{,}",
		"#!::r={app}/{name},m=" + otherMode + "{,}&m=" + mode,
		"#!::r={app}/{name},m=" + strings.ToUpper(mode) + "{,}",
		action + ":{app}/{name}:user:password{:}",
		action + ":{app}/{name}{?}#feedbackplay",
	}
}

// blackmagic has the key at which MediaMTX 1.23 reads the others in another way.
func blackmagic(mode string) []string {
	return []string{
		"#!::r={app}/{name},bmd_uuid=1{,}",
		"#!::bmd_uuid=1,u={app}/{name}{,}",
		"#!::h=live/open,u={app}/{name},m=" + mode + ",bmd_uuid=1{,}",
	}
}

// address is what a client says about a stream, before a form turns it into a request.
type address struct {
	host, app, name string
	file            string // what follows the name in an HTTP path, such as ".flv" or "/index.m3u8"
	params          []string
}

func (a address) path() string {
	if a.app == "" {
		return a.name
	}
	return a.app + "/" + a.name
}

// fill returns the fields of a request. {?} {&} {,} and {:} stand for the parameters after that
// character. {top} is the first part of the path, and {rest} all others. {link} and {sdp} stay for the client.
func (a address) fill(form, number string) []string {
	params := func(first, between string) string {
		if len(a.params) == 0 {
			return ""
		}
		return first + strings.Join(a.params, between)
	}
	top, rest, _ := strings.Cut(a.path(), "/")
	replacer := strings.NewReplacer(
		"{top}", top, "{rest}", rest,
		"{app}/{name}", a.path(), "{host}", a.host, "{app}", a.app, "{name}", a.name, "{file}", a.file, "{n}", number,
		"{?}", params("?", "&"), "{&}", params("&", "&"), "{,}", params(",", ","), "{:}", params(":", "&"),
	)
	fields := strings.Split(form, " | ")
	for i, field := range fields {
		fields[i] = replacer.Replace(field)
	}
	return fields
}
