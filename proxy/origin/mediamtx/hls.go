package mediamtx

import (
	"regexp"
	"strings"

	"srsx/proxy/origin/kind"
)

// sessionParameter has the secret of a session.
const sessionParameter = "session"

const secretPattern = sessionParameter + `=[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`

var (
	secretInEntry = regexp.MustCompile(`stream\.m3u8\?(?:[^"\s]*&)?(` + secretPattern + `)`)
	secretInURI   = regexp.MustCompile(`[?&]` + secretPattern + `&?`)
)

// sessions describes those of 1.18 and later. The request after the cookie check is authenticated, and only a client
// without cookies gets the secret in its URIs. A session ends after 30 s without a request, and with its stream.
func sessions() kind.Sessions {
	return kind.Sessions{{Parameter: sessionParameter, Check: "cookieCheck=1", InEntry: secretInEntry, InURI: secretInURI}}
}

// folderFile matches index.m3u8, video1_stream.m3u8 and 3f9c1d7e5b2a_video1_seg7.mp4. MediaMTX also
// takes .mp for .mp4.
var folderFile = regexp.MustCompile(`^(index|(\w+_)?stream)\.m3u8$|^(gap|(\w+_)?(init|seg\d+|part\d+))\.(ts|mp4?)$`)

type folderFiles struct{}

// MatchString reports whether MediaMTX gives a file of a stream this name.
func (folderFiles) MatchString(name string) bool {
	stem, isPlaylist := strings.CutSuffix(name, ".m3u8")
	if isPlaylist && stem != "index" && !strings.HasSuffix(stem, "stream") {
		return false // most requests, at a fraction of the cost
	}
	return folderFile.MatchString(name)
}
