package owner

import (
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

// Class is what the extension of a file says about its content.
type Class int

// The classes. What is not known to be harmless is Media.
const (
	Media    Class = iota // may show any stream
	Document              // may tell of the stream that it is named after
	PagePart              // shows none
)

var (
	pagePart = regexp.MustCompile(`(?i)\.(html?|m?js|css|map|wasm|swf|ico|svg|woff2?|[ot]tf|eot|webmanifest)$`)
	document = regexp.MustCompile(`(?i)\.(json|xml|txt|pdf|docx?|apk|exe|msi|dmg)$`)
)

// ClassOf returns the class of a path.
func ClassOf(file string) Class {
	switch {
	case pagePart.MatchString(file):
		return PagePart
	case document.MatchString(file):
		return Document
	default:
		return Media
	}
}

// RequestOf returns what the gate needs to decide on a file that is no part of HLS. Its stream is only the file's name.
func RequestOf(vhosts identify.VHosts, r *http.Request, client netip.AddrPort) proxy.Request {
	segment := strings.TrimSuffix(r.URL.Path, path.Ext(r.URL.Path)) + ".ts" // origins name a picture as they name a segment
	if path.Dir(segment) == "/" {
		segment = "/" + defaultApp + segment
	}

	target, err := vhosts.Identify(identify.HTTP{Host: r.Host, URL: &url.URL{Path: segment, RawQuery: r.URL.RawQuery}})
	play := target.Request()
	if err != nil {
		play.Stream = lb.Stream{VHost: vhosts.Of(r.Host), App: defaultApp, Name: "file"}
		play.Unclear = ErrUnknown
	}

	play.File = r.URL.Path
	play.Protocol = lb.HTTP
	play.Kind = proxy.KindHLS // as a recording has it, for hooks and metrics
	play.Client = client
	play.Page = r.Referer()
	play.Authorization = r.Header.Get("Authorization")
	play.UserAgent = proxy.NewUserAgent(r.UserAgent())

	return play
}

var (
	timestamped = regexp.MustCompile(`^(.+)[-_.]\d{10,}$`)
	dateOrTime  = regexp.MustCompile(`^[-_.\d]+$`)
	numbered    = regexp.MustCompile(`[-_.](\d+|init)$`)
	recording   = regexp.MustCompile(`(?i)\.(mp4|flv)$`)
	streamFile  = regexp.MustCompile(`(?i)\.(mp4|flv|ts|aac|mp3|m4s|m3u8|mpd)$`) // origins name these after their stream
	liveSuffix  = regexp.MustCompile(`(\.(m3u8|mpd)|-\d+\.(ts|m4s|key)|-init\.mp4)$`)
	startTime   = regexp.MustCompile(`\.(\d{13})\.\w+$`)
)

// OfRecording returns the stream of app/name, app/name.1700000000000 or app/name/2026/12/24/20.15.00.000. named is the
// path of a recording without its extension. Other forms do not show where the stream's name begins and ends.
func OfRecording(named lb.Stream) (stream lb.Stream, ok bool) {
	folders := strings.Split(named.App, "/")
	hasDatedFolder := slices.ContainsFunc(folders[1:], dateOrTime.MatchString)
	if match := timestamped.FindStringSubmatch(named.Name); match != nil && !hasDatedFolder {
		named.Name = match[1]
		return named, true
	}

	if !dateOrTime.MatchString(named.Name) {
		return named, len(folders) == 1 && !numbered.MatchString(named.Name)
	}

	last := len(folders) - 1
	for last > 0 && dateOrTime.MatchString(folders[last]) {
		last--
	}

	return lb.Stream{VHost: named.VHost, App: strings.Join(folders[:last], "/"), Name: folders[last]}, last > 0
}

// StartOf returns when a recording began, if its name has SRS's [timestamp]. Otherwise it returns 1970.
func StartOf(file string) time.Time {
	var millis int64
	if match := startTime.FindStringSubmatch(file); match != nil {
		millis, _ = strconv.ParseInt(match[1], 10, 64) // 13 digits fit
	}

	return time.UnixMilli(millis)
}
