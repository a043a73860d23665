package camera

import (
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"
	"github.com/bluenviron/gortsplib/v5/pkg/sdpunmarshaler"
)

// onResponse sees each response before gortsplib reads it.
func (s *Source) onResponse(response *base.Response) {
	s.login.read(response)
	halveTimeout(response.Header)
	response.Body = s.withoutBadTracks(response.Body)
}

// halveTimeout lets a session outlive a keep-alive with an expired nonce, which gortsplib does not repeat.
func halveTimeout(header base.Header) {
	var session headers.Session
	err := session.Unmarshal(header["Session"])
	if err != nil || session.Timeout == nil {
		return
	}

	*session.Timeout -= *session.Timeout / 2
	header["Session"] = session.Marshal()
}

// withoutBadTracks removes the tracks other than video for which gortsplib would refuse a whole SDP.
func (s *Source) withoutBadTracks(body []byte) []byte {
	const start = "\nm=" // RFC 8866, section 5.14

	sections := strings.Split(string(body), start)
	kept := []string{sections[0]}
	for _, media := range sections[1:] {
		if strings.HasPrefix(media, "video") || isValidSDP(sections[0]+start+media) {
			kept = append(kept, media)
		} else if strings.HasPrefix(media, "audio") {
			s.hasBadSound.Store(true)
		}
	}

	return []byte(strings.Join(kept, start))
}

func isValidSDP(text string) bool {
	parsed, err := sdpunmarshaler.Unmarshal([]byte(text))
	return err == nil && new(description.Session).Unmarshal2(parsed) == nil
}
