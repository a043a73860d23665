package apiview

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"
)

// Refusal is the last refusal of an origin that has not registered since.
type Refusal struct {
	Peer     string     `json:"peer"`      // the peer that refused
	DeviceID string     `json:"device_id"` // the origin's name in the heartbeat
	Server   string     `json:"server"`    // its server id in the heartbeat
	IP       string     `json:"ip"`        // its address in the heartbeat
	Client   netip.Addr `json:"client"`    // the heartbeat's source address
	Reason   string     `json:"reason"`    // why it was refused
	Remedy   string     `json:"remedy"`    // names the setting that would allow it
	At       time.Time  `json:"at"`        // when it was last refused
}

// String says what was refused and why.
func (r Refusal) String() string {
	return fmt.Sprintf("%s refused the registration of %s at %s: %s",
		r.Peer, cmp.Or(r.DeviceID, r.Server, "an origin"), cmp.Or(r.IP, r.Client.String()), r.Reason)
}
