package httpporttest

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/test/kit/origintest"
)

// Answer is a script that answers every request of HTTP.
func Answer(f func(w http.ResponseWriter, r *http.Request)) origintest.Script {
	return origintest.Script{HTTP: func(w http.ResponseWriter, r *http.Request) bool { f(w, r); return true }}
}

// Media is a media playlist that names all that a segment needs.
const Media = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MAP:URI=\"init.mp4\"\n#EXTINF:1,\ns-1.m4s\n"

// Listing returns a media playlist with some tags and one segment.
func Listing(uri string, tags ...string) string {
	return "#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + strings.Join(tags, "\n") + "\n#EXTINF:2,\n" + uri + "\n"
}

// Playlist is an origin's answer with a length.
func Playlist(text string, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.apple.mpegurl")
		w.Header().Set("Content-Length", strconv.Itoa(len(text)))
		for i := 0; i < len(header); i += 2 {
			w.Header().Add(header[i], header[i+1])
		}
		_, _ = io.WriteString(w, text)
	}
}

// File is an origin that serves one segment as a file server does.
func File(content string) origintest.Script {
	return Answer(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", `"tag"`)
		w.Header().Set("Content-Type", "video/iso.segment")
		http.ServeContent(w, r, "", time.Unix(1e9, 0), strings.NewReader(content))
	})
}

// LocalAddr is the address that an origin was asked at.
func LocalAddr(r *http.Request) string {
	addr, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if !ok {
		return "no address"
	}
	return addr.String()
}

// LastLine returns the last line of a playlist, which is its newest URI.
func LastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return lines[len(lines)-1]
}

// URIs returns the lines of a playlist that are URIs.
func URIs(text string) []string {
	return slices.DeleteFunc(strings.Fields(text), func(line string) bool { return line[0] == '#' })
}
