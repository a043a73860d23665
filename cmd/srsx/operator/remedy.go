package operator

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/proxy/admin/client"
)

const checkAddr = "check that -addr is the system API of a running peer (port 12025 by default)"

// withRemedy adds the next step to the errors that any command can meet. err may be nil.
func withRemedy(c *cli.Context, err error) error {
	remedy := ""
	if refused, ok := errors.AsType[*client.CallError](err); ok {
		remedy = remedyForRefusal(c, refused)
	} else if errors.Is(err, client.ErrNoPeer) {
		remedy = remedyForNoPeer(err)
	}

	if remedy == "" {
		return err
	}

	return fmt.Errorf("%w; %s", err, remedy)
}

// hasStatus reports whether the peer has refused a request with an HTTP status.
func hasStatus(err error, status int) bool {
	refused, ok := errors.AsType[*client.CallError](err)

	return ok && refused.Status == status
}

func remedyForRefusal(c *cli.Context, refused *client.CallError) string {
	if refused.Status == http.StatusUnauthorized {
		return "give the value of the peer's -token with -token or SRSX_TOKEN; if it has none, run this on its host"
	}

	// With -to, either of two names may be the unknown one.
	isUnknownArgument := refused.Status == http.StatusNotFound && c.Args().Present() && !c.IsSet("to")
	if !isUnknownArgument {
		return ""
	}

	switch noun := strings.Fields(c.Command.HelpName)[1]; noun {
	case "stream":
		return "see srsx stream health"
	case "plan":
		return "see srsx origin list"
	case "force-leave":
		return "see srsx members"
	case "members", "peer", "raft", "origin", "edge", "placement", "session", "channel", "key", "keyring":
		return "see srsx " + noun + " list"
	default:
		return ""
	}
}

func remedyForNoPeer(err error) string {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "see -ca and -server-name"
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return "see systemctl status srsx, start one with srsx agent, or name another with -addr"
	}

	return checkAddr
}
