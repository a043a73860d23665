package rtsp

import (
	"context"
	"net/http"
	"time"

	"srsx/proxy/transport/rtspwire"
)

// A client first asks without its password. If the origin wants one, the session waits for the repeated request. A
// second session would ask the hooks again, and begin another show.

// challengeTimeout is how long a session waits for the request with the password. A later request starts a new session.
const challengeTimeout = 2 * time.Second

func (c *client) startChallenge() {
	c.isChallenged = true
	_ = c.conn.SetReadDeadline(time.Now().Add(challengeTimeout)) // the read reports a closed connection
}

func (c *client) endChallenge() {
	c.isChallenged = false
	_ = c.conn.SetReadDeadline(c.allowance.until) // as above
}

// takeLogin reports whether a request adds only a password to the one that the gate has admitted.
func (c *client) takeLogin(m *rtspwire.Message) bool {
	if !c.isChallenged {
		return false
	}

	id, err := identifyClient(c.config, m.Target, http.Header(m.Header))

	isSame := id.address == c.address && c.request.Publish == (m.Method == "ANNOUNCE")
	if err != nil || !isSame || id.login == "" {
		return false
	}

	c.login = id.login
	c.endChallenge()

	return true
}

// passLogin tells the session of that password. The session ends if it refuses.
func (c *client) passLogin(ctx context.Context) error {
	err := c.session.AddLogin(ctx, c.login)
	if err != nil {
		c.release(err)
	}

	return err
}
