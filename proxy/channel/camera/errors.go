package camera

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"

	"srsx/proxy/transport/rtspwire"
)

// Error is a failure with the operator's next step. It holds no secret, and no text of the camera.
type Error struct{ Reason, Advice string }

func (e Error) Error() string { return e.Reason }

const (
	checkAddress = "check its host and port, that RTSP is switched on, and that each peer can reach it"
	checkClients = "check that this is its RTSP port, and close its other clients: some cameras allow only one"
	tryFFplay    = "try the address with ffplay -rtsp_transport tcp; if that fails too, restart the camera; if it plays, let ffmpeg publish it"
	useServer    = "use the address of the server that has the stream"
	useAAC       = "for sound, set the camera or encoder to AAC"
	changeSound  = "for sound, update the camera's firmware, or choose other settings for its sound"
)

var (
	errNoAnswer    = Error{"the camera does not answer", checkAddress}
	errNoPicture   = Error{"the camera sends no picture", tryFFplay}
	errLongAnswer  = Error{"the camera's answer is too long", checkClients}
	errKeys        = Error{"srsx cannot read the camera's key for SRTP", "switch off SRTP in the camera, or in its address"}
	errTLS         = Error{"the camera offers no version or cipher of TLS that srsx has", "check that this is its port for rtsps, update its firmware, or use rtsp://"}
	errRedirects   = Error{"the camera redirects in a circle", useServer}
	errBadRedirect = Error{"the camera redirects to an address that is not valid, or has no TLS", useServer}
	errOtherHost   = Error{"the camera redirects to another host, which asks for a login", useServer + ": a login goes only to the host in its address"}
	errLogin       = Error{
		"the camera refuses the login",
		fmt.Sprintf("correct the user and the password; srsx tries the same address only every %.0f minutes, "+
			"so that the camera does not lock the account", loginPause.Minutes()),
	}

	errBadSound     = Error{"the camera describes it wrongly", changeSound}
	errSoundClock   = Error{"the camera sends it faster than it says", changeSound}
	errRefusedSound = Error{"the camera refuses to send it", "for sound, switch it on in the camera, and allow it for this user"}
)

func errVideo(name string) Error {
	return Error{"the camera sends " + name + " video", "set its video to H.264 or H.265"}
}

// refusalError is an answer other than success.
type refusalError struct {
	status   int
	location string // only for a redirect
}

func (e refusalError) Error() string { return fmt.Sprint("status ", e.status) }

// refusalOf returns nil for success.
func refusalOf(answer rtspwire.Message) error {
	switch answer.Status / 100 {
	case 2:
		return nil
	case 3:
		return refusalError{answer.Status, answer.Header.Get("Location")}
	default:
		return refusalError{status: answer.Status}
	}
}

// GeneralAdvice returns the next step after a failure that is no [Error]. It returns "" if the dialer has
// refused the address, because that error names its own step.
func GeneralAdvice(err error) string {
	failed, isOfNetwork := errors.AsType[*net.OpError](err)
	if isOfNetwork && failed.Op == "dial" {
		return ""
	}

	return tryFFplay
}

// explain returns an [Error] for the failures that it knows, and otherwise its argument.
func explain(err error) error {
	refused, isRefused := errors.AsType[refusalError](err)
	errno, hasErrno := errors.AsType[syscall.Errno](err)
	_, isOfDNS := errors.AsType[*net.DNSError](err)

	switch {
	case isRefused:
		return explainStatus(refused.status)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errno == syscall.ECONNRESET, errno == syscall.EPIPE:
		return Error{"the camera has closed the connection", checkClients}
	case hasErrno:
		return Error{errNoAnswer.Reason + ": " + errno.Error(), checkAddress}
	case isOfDNS:
		return Error{"the camera's name cannot be resolved", "correct the name, or use its IP address"}
	default:
		return err
	}
}

func explainStatus(status int) error {
	const notEnoughBandwidth, unsupportedTransport = 453, 461

	switch status {
	case http.StatusUnauthorized:
		return errLogin
	case http.StatusForbidden: // Dahua's answer while it is full
		return Error{"the camera is full, or does not let this user watch (status 403)", "close its other clients, and check the user's login and rights"}
	case http.StatusNotFound, http.StatusBadRequest:
		return Error{fmt.Sprintf("the camera has no stream at this path (status %d)", status), "look up the RTSP path in the camera's manual"}
	case notEnoughBandwidth:
		return Error{"the camera is full (status 453)", "close its other clients"}
	case unsupportedTransport:
		return Error{"the camera does not send by TCP", "switch on RTSP over TCP in its settings"}
	default:
		return Error{fmt.Sprintf("the camera answers with status %d", status), checkClients}
	}
}
