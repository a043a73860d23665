package gate

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// CredentialsOf returns the digest of what a publisher shows the origin. It is the same for every
// protocol, and for any order of the parameters.
func CredentialsOf(r *proxy.Request) sessions.Credentials {
	if !r.Publish {
		return sessions.AnyCredentials
	}
	if r.IsResumed() { // WebRTC media whose offer went to another peer
		return "unknown"
	}

	return sessions.Credentials(digestOf(fmt.Sprintf("%q %q %q", r.Stream, parametersOf(r), r.Login)))
}

func parametersOf(r *proxy.Request) []string {
	parameters := slices.DeleteFunc(strings.Split(r.Query, "&"), func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		namesStream := key == "app" || key == "stream"     // in WHIP
		isOfEdge := key == "ice-ufrag" || key == "ice-pwd" // new for each offer

		return pair == "" || namesStream || isOfEdge
	})
	slices.Sort(parameters)

	return slices.Compact(parameters)
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))

	return hex.EncodeToString(sum[:16])
}

// encoderOf returns who a publisher is, for the record of a show. It starts with the publisher's credentials.
// Encoders without any are not one person, so their addresses tell them apart.
func encoderOf(e *sessions.Entry) string {
	req := &e.Request
	if isOfChannel(req) { // it may come back with another input
		return strconv.FormatUint(e.ID, 10)
	}

	mayBeToken := func(pair string) bool {
		return !strings.HasPrefix(pair, "vhost=") && !strings.HasPrefix(pair, "domain=")
	}
	if e.Grant().KeyID != "" || req.Login != "" || slices.ContainsFunc(parametersOf(req), mayBeToken) {
		return string(e.Credentials) + e.Grant().KeyID
	}

	return string(e.Credentials) + "@" + digestOf(req.Client.Addr().String())
}
