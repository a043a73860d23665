package admin

import (
	"net/http"
	"strings"

	"srsx/proxy/admin/jsonapi"
)

// Unconfirmed returns the peers and edges that some warnings name after [NotConfirmed], or "".
func Unconfirmed(warnings []string) string {
	var all []string
	for _, warning := range warnings {
		if rest, found := strings.CutPrefix(warning, NotConfirmed); found {
			names, _, _ := strings.Cut(rest, ": ")
			all = append(all, names)
		}
	}

	return strings.Join(all, ", ")
}

// confirmed makes a revocation fail with status 503 while a peer or an edge may still accept what was revoked.
// With ?strict=false, only the warnings name them. The revocation must be safe to repeat.
func confirmed(revoke jsonapi.Action) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		body, err := revoke(r)
		if err != nil {
			return nil, err
		}

		names := Unconfirmed(jsonapi.Warnings(r))
		if names == "" || r.URL.Query().Get("strict") == "false" {
			return body, nil
		}

		return nil, jsonapi.Refuse(http.StatusServiceUnavailable,
			"the revocation is saved, but may not be in force at "+names+"; repeat it until it succeeds")
	}
}
