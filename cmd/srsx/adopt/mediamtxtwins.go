package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// To a peer, cam and live/cam are one stream: they are twins. If cam is public and all other paths are private,
// the peer's rule for cam would open live/cam. So the origin gets an entry by which live/cam can have no stream.

const closedPath = `{source: redirect, sourceRedirect: "rtsp://closed.invalid/closed"}`

// canClose reports whether the operator has no use of their own for a path, and the defaults suit closedPath.
func (f *mtxFile) canClose(path string, grants []grant) bool {
	_, isListed := f.paths()[path]
	isNamed := isListed || f.hasVariable("MTX_PATHS_"+strings.ToUpper(path)+"_") || slices.ContainsFunc(grants, func(g grant) bool { return g.path == path })

	for _, key := range []string{"runondemand", "runonundemand", "srtpublishpassphrase", "alwaysavailable"} {
		value := lowerKeys(f.values["pathdefaults"])[key]
		isInUse := value != nil && given{value: fmt.Sprint(value)}.isInUse(entry{})
		if isInUse || f.hasVariable("MTX_PATHDEFAULTS_"+strings.ToUpper(key)+"=") {
			return false
		}
	}

	return !isNamed && !strings.Contains(path, "*") && len(f.paths()) > 0
}

// firstPath matches "paths:" up to its first entry, or up to its brace.
var firstPath = regexp.MustCompile(`^[^:]*:(?:\s|#.*)*\{?`)

// closeTwins adds the entries. Method check makes sure that they have arrived.
func (f *mtxFile) closeTwins() {
	start := f.spans["paths"][0]
	head := firstPath.FindString(f.file.text[start:])
	at := start + len(head)

	separator := "\n" + f.file.indentAt(at)
	if strings.HasSuffix(head, "{") {
		separator = ", "
	}

	for _, twin := range f.twins {
		f.file.replace(at, at, fmt.Sprintf("%q: %s%s", twin, closedPath, separator))
		f.note("A peer takes NAME and live/NAME for one stream. Your file gives them different rights, so the copy closes the path "+twin+".", "If you use that path, rename it.")
	}
}
