package config

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

// srsProxyVariable matches the variables that SRS's own proxy reads too.
var srsProxyVariable = regexp.MustCompile(`^PROXY_((RTMP|HTTP|WEBRTC|SRT)_SERVER|(HTTP|SYSTEM)_API.*|STATIC_FILES|LOAD_BALANCER_TYPE|` +
	`(GRACE|FORCE)_QUIT_TIMEOUT|REDIS_.*|HOOKS_ON_.*|DEFAULT_BACKEND_.*)$`)

// SRSProxyVariable returns a variable of SRS's own proxy that the environment or .env sets, or "".
func (src Source) SRSProxyVariable() string {
	dotenv, _ := new(Config).readDotEnv(".env") // the file may be another program's

	for _, s := range Settings[Config]() {
		if srsProxyVariable.MatchString(s.Env) && src.lookup(s, dotenv, nil).name != "" {
			return s.Env
		}
	}

	return ""
}

// unreadVariables returns the variables of SRS's proxy that a peer does not read, each with what holds instead.
func unreadVariables() map[string]string {
	const ownEdge = "to pull each stream once for all viewers, use -role both"

	return map[string]string{
		"PROXY_RTC_SESSION_TTL":       "a WebRTC session ends after 30 s of silence; remove the variable",
		"PROXY_HLS_SESSION_TTL":       "an HLS viewer has left after 30 s of silence; remove the variable",
		"PROXY_DEFAULT_BACKEND_HTTPS": "a peer uses the backend's plain HTTP port",
		"PROXY_EDGE":                  ownEdge,
		"PROXY_EDGE_FOLLOW_CLIENT":    ownEdge,
		"PROXY_EDGE_GOP_CACHE":        ownEdge,
		"PROXY_EDGE_LINGER":           ownEdge,
		"PROXY_EDGE_PROTOCOL":         ownEdge,
		"PROXY_EDGE_VHOST":            "clients keep the vhost that they name",
	}
}

// guardsOfEdge returns those of them that guard something in that proxy's edge mode, each with the way to do without it.
func guardsOfEdge() map[string]string {
	return map[string]string{
		"PROXY_EDGE_VHOST": "puts all clients of PROXY_EDGE under the rules of one vhost, which a peer cannot do: " +
			"give the origin's other vhosts those rules too, or write them in the peer's section access",
		"PROXY_EDGE_PROTOCOL": "may encrypt the pulls of PROXY_EDGE: list the origin in the section origins, with tls: true",
	}
}

// isGuardOfEdge reports whether a variable guards something at SRS's proxy. all has the other unread variables.
func isGuardOfEdge(v given, all map[string]given) bool {
	mode := all["PROXY_EDGE"].text
	if mode == "" || mode == "off" {
		return false
	}

	if v.name == "PROXY_EDGE_PROTOCOL" {
		return v.text != "rtmp" && v.text != "flv"
	}

	return guardsOfEdge()[v.name] != ""
}

// hookURLs is the syntax of PROXY_HOOKS_ON_*: URLs with spaces between them. Their queries may hold secrets.
func hookURLs() syntax {
	return syntax{Secret: true, allowEmpty: true, parse: func(text string) (any, error) {
		urls := strings.Fields(text)
		if slices.ContainsFunc(urls, func(url string) bool { return !isHTTPURL(url) }) {
			return nil, errors.New("want URLs that start with http:// or https://, with spaces between them")
		}

		return urls, nil
	}}
}

// addHooksOfVariables puts the URLs of PROXY_HOOKS_ON_* before those of the section hooks, so that neither can switch
// the other off. What that section leaves open is as at SRS's proxy.
func (c *Config) addHooksOfVariables() {
	const timeoutOfSRSProxy = 5 * time.Second

	if len(c.HooksOnPublish)+len(c.HooksOnPlay)+len(c.HooksOnUnpublish)+len(c.HooksOnStop) == 0 {
		return
	}

	join := func(first, others []string) []string {
		isRepeated := func(url string) bool { return slices.Contains(first, url) }

		return slices.Concat(first, slices.DeleteFunc(slices.Clone(others), isRepeated))
	}

	h := &c.Hooks
	h.OnPublish = join(c.HooksOnPublish, h.OnPublish)
	h.OnPlay = join(c.HooksOnPlay, h.OnPlay)
	h.OnUnpublish = join(c.HooksOnUnpublish, h.OnUnpublish)
	h.OnStop = join(c.HooksOnStop, h.OnStop)
	h.Format = cmp.Or(h.Format, "srs-proxy")
	h.Timeout = cmp.Or(h.Timeout, timeoutOfSRSProxy)
}
