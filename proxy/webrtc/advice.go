package webrtc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/kind"
)

// advise notes how an origin has answered a player's offer. If a setting is the likely cause of a
// refusal without a reason, it returns an error that names the setting. Otherwise it returns err,
// and may add a cause to resp.
func (s *Server) advise(ctx context.Context, o lb.Origin, stream lb.Stream, resp *response, err error) error {
	adviser := s.config.Adviser
	refusal := proxy.RefusalOf(err)
	switch {
	case errors.Is(err, proxy.ErrRefused):
	case err != nil:
		return err
	case resp.ok() && bytes.Contains(resp.body, []byte("ice-ufrag")):
		adviser.Served(o, stream, kind.WebRTC)
		return nil
	case resp.ok(): // the JSON API's refusal, which its clients need unchanged
		adviser.Refused(ctx, o, stream, kind.WebRTC)
		return nil
	case resp.status == http.StatusInternalServerError:
		refusal = resp.refusal()
	default:
		resp.addCause()
		return nil
	}
	reason := adviser.Refused(ctx, o, stream, kind.WebRTC)
	if reason == "" {
		return err
	}
	refusal.Reason += "; " + reason
	return fmt.Errorf("%w: %w", refusal, proxy.ErrRefused)
}

var codecRefusal = regexp.MustCompile(`codecs not supported|any supported codec`)

// addCause adds "cause": "codec" to MediaMTX's refusal of an offer's codecs, for the player page. MediaMTX tells
// that only in words, and has status 400 for other faults too.
func (resp *response) addCause() {
	refusal, err := parseEnvelope(resp.body)
	if err != nil || resp.status != http.StatusBadRequest || !codecRefusal.MatchString(refusal.text("error")) {
		return
	}

	refusal.set("cause", "codec")
	resp.body, _ = json.Marshal(refusal) // every value is valid JSON
}
