package srsapi

import (
	"fmt"
	"net/http"
	"strings"

	"srsx/proxy/admin/jsonapi"
)

const versionsPath = "/api/v1/versions"

// Versions serves /api/v1/versions in SRS's format. features tells an edge which addresses the origins take.
func Versions(version string, features func() []string) http.Handler {
	numbers := versionNumbers(version)
	return withJSONP(jsonapi.Action(func(*http.Request) (object, error) {
		return identity(jsonapi.WithData(object{
			"name": "srsx", "version": version, "major": numbers[0], "minor": numbers[1], "revision": numbers[2],
			"features": features(),
		})), nil
	}))
}

// versionNumbers returns major, minor and revision of a version such as v1.2.3+1a2b3c4d.
// A version without a number counts as 0.1.0: SRS's clients take 0.0 for an invalid answer.
func versionNumbers(version string) (n [3]int) {
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &n[0], &n[1], &n[2])
	if err != nil || n == [3]int{} {
		return [3]int{0, 1, 0}
	}
	return n
}
