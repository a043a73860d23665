package wire

import (
	"cmp"
	"strconv"
)

// Reason is a rejection code. Codes below 1000 are libsrt's SRT_REJ_*. The others are the
// SRT_REJX_* codes of its access control guidelines, which follow HTTP statuses.
type Reason uint32

// The reasons that a relay gives or reads.
const (
	Peer          Reason = 2    // no reason given
	Rogue         Reason = 4    // incorrect data in the handshake
	Backlog       Reason = 5    // too many handshakes in progress
	OldVersion    Reason = 8    // of the handshake
	BadSecret     Reason = 10   // the passphrases differ
	Unsecure      Reason = 11   // only one side has a passphrase
	HTTPBase      Reason = 1000 // plus an HTTP status
	BadRequest    Reason = 1400 // syntax of the stream id
	Overload      Reason = 1402
	Forbidden     Reason = 1403
	NotFound      Reason = 1404
	BadMode       Reason = 1405 // neither publish nor request
	Unimplemented Reason = 1501
	BadGateway    Reason = 1502
	Down          Reason = 1503
	Loop          Reason = 1508 // ours, after HTTP's 508
)

// String returns the number and the name.
func (r Reason) String() string { return strconv.FormatUint(uint64(r), 10) + " " + r.Name() }

// Name returns libsrt's name in lower case, or "other".
func (r Reason) Name() string {
	names := map[Reason]string{
		1: "system", 2: "peer", 3: "resource", 4: "rogue", 5: "backlog", 6: "ipe", 7: "close", 8: "version",
		9: "rdvcookie", 10: "badsecret", 11: "unsecure", 12: "messageapi", 13: "congestion", 14: "filter", 15: "group",
		16: "timeout", 17: "crypto",
		1400: "bad_request", 1401: "unauthorized", 1402: "overload", 1403: "forbidden", 1404: "not_found",
		1405: "bad_mode", 1406: "unacceptable", 1409: "conflict", 1415: "notsup_media", 1423: "locked",
		1424: "failed_depend", 1500: "ise", 1501: "unimplemented", 1502: "gw", 1503: "down", 1505: "version",
		1507: "noroom", Loop: "loop",
	}
	return cmp.Or(names[r], "other")
}
