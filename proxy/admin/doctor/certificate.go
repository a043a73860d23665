package doctor

import (
	"fmt"
	"time"
)

// expiryNotice is how long before its end a certificate gets a warning. The alert has the same limit.
const expiryNotice = 7 * 24 * time.Hour

// Certificate checks when the certificate in a peer's file expires.
func Certificate(peer, path string, until, now time.Time) Finding {
	const renew = "replace the file, which the peer then reads by itself; with -acme, see the log for: no certificate from ACME"
	subject := fmt.Sprintf("%s at %s", path, peer)
	date := until.UTC().Format(time.RFC3339)
	left := until.Sub(now)
	switch {
	case left <= 0:
		return Finding{Check: "certificate", Level: Bad, What: subject + " expired at " + date, Do: renew}
	case left < expiryNotice:
		return Finding{Check: "certificate", Level: Warn, What: fmt.Sprintf("%s expires in %.0f h, at %s", subject, left.Hours(), date), Do: renew}
	default:
		return Finding{Check: "certificate", Level: OK, What: subject + " is valid until " + date}
	}
}
