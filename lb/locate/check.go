package locate

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"srsx/lb"
)

// Bounds of a report.
const (
	maxPulls = 5000 // further streams are found by their hash alone
	maxText  = 1024 // bytes
	maxRate  = 1e10 // bytes a second
	maxPorts = 16
)

var hostName = regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*\.?$`)

// CheckHost refuses what cannot be the host of a viewer's URL.
func CheckHost(host string) error {
	addr, err := netip.ParseAddr(host)
	if addr.IsUnspecified() || addr.Zone() != "" || (err != nil && !hostName.MatchString(host)) {
		return fmt.Errorf("%q is no host that viewers can reach; want a name or an IP address, without scheme or port", host)
	}

	return nil
}

// check guards viewers' URLs, operators' terminals and the sums of a board against an outside edge.
func check(r lb.EdgeReport) error {
	text := r.Name + r.Host + r.Region + r.NotReady
	isBadPull := func(p lb.EdgePull) bool { return p.Viewers < 0 || p.Rate < 0 || p.Rate > maxRate }
	isNegative := min(r.Viewers, r.Publishers, r.Sessions, r.MaxSessions) < 0 || min(r.Bandwidth, r.MaxBandwidth) < 0

	switch {
	case r.Name == "" || strings.ContainsFunc(text, unicode.IsControl):
		return errors.New("the edge's report has no name, or has control characters")
	case len(text) > maxText || len(r.Pulls) > maxPulls || len(r.Ports)+len(r.Arrivals) > maxPorts:
		return errors.New("the edge's report is too long")
	case isNegative || slices.ContainsFunc(r.Pulls, isBadPull):
		return errors.New("the edge's report has a number out of range")
	case r.Host != "":
		return CheckHost(r.Host)
	default:
		return nil
	}
}
