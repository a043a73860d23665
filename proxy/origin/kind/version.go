package kind

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// Version is major, minor and revision. The zero value is unknown.
type Version [3]int

var versionText = regexp.MustCompile(`^v?(\d{1,6})\.(\d{1,6})\.(\d{1,6})`)

// ParseVersion reads the start of a text such as v1.17.0 or 7.0.18(Hang). Any other text is unknown.
func ParseVersion(text string) (v Version) {
	found := versionText.FindStringSubmatch(text)
	if found == nil {
		return Version{}
	}
	for i := range v {
		v[i], _ = strconv.Atoi(found[i+1]) // it has only a few digits
	}
	return v
}

// IsKnown reports whether the origin has told its version.
func (v Version) IsKnown() bool { return v != Version{} }

// String returns 7.0.18, or "" if the version is unknown.
func (v Version) String() string {
	if !v.IsKnown() {
		return ""
	}
	return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2])
}

// Has reports whether a version has a change. since lists the first version with it on each branch,
// oldest first. Later branches have it from their start.
func (v Version) Has(since ...Version) bool {
	for _, first := range since {
		if v[0] <= first[0] {
			return slices.Compare(v[:], first[:]) >= 0
		}
	}
	return true
}
