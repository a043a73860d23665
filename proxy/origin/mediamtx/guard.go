package mediamtx

import (
	"context"
	"net/netip"
	"slices"

	"srsx/proxy/origin/kind"
)

// user is an entry of authInternalUsers. The API hides a password, but shows that there is one.
type user struct {
	User, Pass  string
	IPs         []string
	Permissions []struct{ Action string }
}

// RefusesStrangers implements [kind.WithOwnGuard]. It needs the Control API, and trusts only MediaMTX's own list of users.
func (Kind) RefusesStrangers(ctx context.Context, c kind.Client) bool {
	endpoint := controlEndpoint(c.Origin.Endpoints)
	if endpoint == "" {
		return false
	}

	var settings struct {
		AuthMethod        string
		AuthInternalUsers []user
	}

	err := c.JSON(ctx, endpoint, "/v3/config/global/get", &settings)
	if err != nil || settings.AuthMethod != "internal" {
		return false
	}

	return !slices.ContainsFunc(settings.AuthInternalUsers, user.fitsStrangers)
}

func (u user) fitsStrangers() bool {
	needsPassword := u.User != "any" && u.Pass != ""
	if needsPassword || len(u.Permissions) == 0 {
		return false
	}

	return len(u.IPs) == 0 || slices.ContainsFunc(u.IPs, isMostOfTheInternet)
}

func isMostOfTheInternet(network string) bool {
	const widestPrivate = 7 // bits, of fc00::/7

	prefix, err := netip.ParsePrefix(network)

	return err == nil && prefix.Bits() < widestPrivate
}
