package hook

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"uuid"

	"srsx/lb"
	"srsx/proxy"
)

// mediaMTXCall is the body with which MediaMTX asks its authHTTPAddress.
type mediaMTXCall struct {
	IP        string    `json:"ip"`
	User      string    `json:"user"`
	Password  string    `json:"password"`
	Token     string    `json:"token"`
	Action    string    `json:"action"` // publish or read
	Path      string    `json:"path"`
	Protocol  string    `json:"protocol"`
	ID        uuid.UUID `json:"id"`
	Query     string    `json:"query"` // without its question mark
	UserAgent string    `json:"userAgent"`

	isByHTTP bool
}

func (h *caller) mediaMTXCallOf(session uint64, r *proxy.Request) *mediaMTXCall {
	c := &mediaMTXCall{
		IP: r.Client.Addr().String(), Action: "read", Path: r.Stream.App + "/" + r.Stream.Name, Protocol: r.Protocol.String(),
		ID: h.uuidOf(session), Query: r.Query, UserAgent: r.UserAgent.String(),
	}
	if r.Publish {
		c.Action = "publish"
	}
	if r.LacksApp && r.Stream.App == "live" { // another reading of the request may have another app
		c.Path = r.Stream.Name
	}

	query, _ := url.ParseQuery(r.Query) // it keeps the pairs that it can read
	c.readAuthorization(r.Authorization)

	switch r.Protocol {
	case lb.RTMP:
		c.User = query.Get("user")
		c.Password = query.Get("pass")
		c.Token = tokenIn(query)
	case lb.RTSP:
		c.Token = tokenIn(query)
	case lb.SRT:
		c.cutSRTLogin()
	case lb.RTC:
		c.Protocol = "webrtc"
		c.isByHTTP = true
	default:
		c.Protocol = "hls" // MediaMTX has no other players by HTTP
		c.isByHTTP = true
	}

	c.Token = cmp.Or(c.Password, c.Token)

	return c
}

// uuidOf returns a name for a session that no other peer, and no other run of this one, uses.
func (h *caller) uuidOf(session uint64) uuid.UUID {
	sum := sha256.Sum256(fmt.Append(nil, h.server, " ", h.service, " ", session))

	id := uuid.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x40 // version 4, as a hook may check
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562

	return id
}

// readAuthorization reads Basic, and a bearer token. To MediaMTX, such a token with a colon is USER:PASSWORD.
func (c *mediaMTXCall) readAuthorization(header string) {
	token, isBearer := strings.CutPrefix(header, "Bearer ")
	if !isBearer {
		c.User, c.Password, _ = (&http.Request{Header: http.Header{"Authorization": {header}}}).BasicAuth()
		return
	}

	if user, password, isLogin := strings.Cut(token, ":"); isLogin {
		c.User = user
		c.Password = password
	} else {
		c.Token = token
	}
}

// cutSRTLogin takes the login out of the query, where the keys u and s of a stream ID stand. They have no escapes.
func (c *mediaMTXCall) cutSRTLogin() {
	var rest []string
	for pair := range strings.SplitSeq(c.Query, "&") {
		switch name, value, _ := strings.Cut(pair, "="); name {
		case "u":
			c.User = value
		case "s":
			c.Password = value
		default:
			rest = append(rest, pair)
		}
	}

	c.Query = strings.Join(rest, "&")
}

// tokenIn returns the token of a protocol that has no header for it. A repeated parameter does not count.
func tokenIn(query url.Values) string {
	for _, name := range []string{"token", "jwt"} {
		if len(query[name]) == 1 {
			return query.Get(name)
		}
	}

	return ""
}

// parseResponse reads the answer to the call. A 2xx status allows, unless the body has an expireAt that has passed.
// A 4xx status denies, and anything else is no decision.
func (c *mediaMTXCall) parseResponse(name string, status int, answer []byte) error {
	switch {
	case status == http.StatusUnauthorized: // the usual no, so it is no sign of a wrong URL
		return c.refusal(fmt.Errorf("%s answers status %d", name, status))
	case status >= http.StatusBadRequest && status < http.StatusInternalServerError:
		return c.refusal(fmt.Errorf("%s answers %w", name, statusError(status)))
	case status < http.StatusOK || status >= http.StatusMultipleChoices:
		return fmt.Errorf("%s answers status %d", name, status)
	}

	var body struct {
		ExpireAt *time.Time `json:"expireAt"`
	}

	hasEnd := json.Unmarshal(answer, &body) == nil && body.ExpireAt != nil
	if hasEnd && !body.ExpireAt.After(time.Now()) {
		return c.refusal(fmt.Errorf("%s answers that the permission has expired", name))
	}

	return nil
}

// refusal returns a [proxy.ErrForbidden]. It asks a client by HTTP for its password, if that has shown nothing.
func (c *mediaMTXCall) refusal(cause error) error {
	if c.isByHTTP && c.User+c.Token == "" {
		return fmt.Errorf("%w: %w: %w", proxy.ErrForbidden, proxy.ErrChallenge, cause)
	}

	return fmt.Errorf("%w: %w", proxy.ErrForbidden, cause)
}
