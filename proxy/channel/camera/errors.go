package camera

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
)

// Error is a failure with the operator's next step. It holds no secret.
type Error struct{ Reason, Advice string }

func (e Error) Error() string { return e.Reason }

const (
	checkAddress = "check its host and port, that RTSP is switched on, and that each peer can reach it"
	checkClients = "check that this is its RTSP port, and close its other clients: some cameras allow only one"
)

var (
	errNoAnswer  = Error{"the camera does not answer", checkAddress}
	errRedirects = Error{"the camera redirects in a circle", "use the address of the server that has the stream"}
	errTrackName = Error{"the camera gives a track a name that makes no address", "let ffmpeg publish it"}
	errLogin     = Error{
		"the camera refuses the login",
		fmt.Sprintf("correct the user and the password; srsx tries the same address only every %.0f minutes, "+
			"so that the camera does not lock the account", loginPause.Minutes()),
	}

	errBadSound     = Error{"the camera describes it wrongly", "for sound, update the camera's firmware, or choose other settings for its sound"}
	errRefusedSound = Error{"the camera refuses to send it", "for sound, switch it on in the camera, and allow it for this user"}
)

// GeneralAdvice returns the next step after a failure that is no [Error]. It returns "" if the dialer has
// refused the address, because that error names its own step.
func GeneralAdvice(err error) string {
	failed, isOfNetwork := errors.AsType[*net.OpError](err)
	if isOfNetwork && failed.Op == "dial" {
		return ""
	}

	return "try the address with ffplay -rtsp_transport tcp; if that fails too, restart the camera; if it plays, let ffmpeg publish it"
}

// explain returns an [Error] for the failures that it knows, and otherwise its argument.
func explain(err error) error {
	status, hasStatus := errors.AsType[liberrors.ErrClientBadStatusCode](err)
	errno, hasErrno := errors.AsType[syscall.Errno](err)
	_, isOfDNS := errors.AsType[*net.DNSError](err)
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)

	switch {
	case hasStatus:
		return explainStatus(status.Code)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errno == syscall.ECONNRESET, errno == syscall.EPIPE:
		return Error{"the camera has closed the connection", checkClients}
	case hasErrno:
		return Error{errNoAnswer.Reason + ": " + errno.Error(), checkAddress}
	case isOfDNS:
		return Error{"the camera's name cannot be resolved", "correct the name, or use its IP address"}
	case isUntrusted:
		return Error{"the camera's certificate is not trusted", "give it a valid one for this host, and add its issuer to the system's certificates at each peer"}
	default:
		return err
	}
}

func explainStatus(code base.StatusCode) error {
	switch code {
	case base.StatusUnauthorized, base.StatusForbidden:
		return errLogin
	case base.StatusNotFound, base.StatusBadRequest:
		return Error{fmt.Sprintf("the camera has no stream at this path (status %d)", code), "look up the RTSP path in the camera's manual"}
	case base.StatusUnsupportedTransport:
		return Error{"the camera does not send by TCP", "switch on RTSP over TCP in its settings"}
	default:
		return Error{fmt.Sprintf("the camera answers with status %d", code), checkClients}
	}
}
