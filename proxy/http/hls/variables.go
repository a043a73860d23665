package hls

import (
	"bytes"
	"net/url"
	"regexp"
	"strings"

	"srsx/proxy/session/identify"
)

// variablePrefix starts a parameter that follows the hint of a variant and has one of the master's
// variables, for IMPORT. All releases keep parameters of this name from the origin.
const variablePrefix = paramHint + "=."

const (
	defineTag    = "#EXT-X-DEFINE:"
	maxVariables = 256
	maxExports   = 1 << 10 // bytes
)

var (
	reference = regexp.MustCompile(`\{\$[\w-]+\}`)
	definedBy = regexp.MustCompile(`[:,]\s*(NAME|IMPORT|QUERYPARAM)="([\w-]+)"`)
	definedAs = regexp.MustCompile(`[:,]\s*VALUE="([^"]*)"`)
)

// variables are those of EXT-X-DEFINE (rfc8216bis sections 4.3 and 4.4.2.3), for one requester of a
// playlist. A hint is for the file that a URI names once they are replaced.
type variables struct {
	query   string              // of the playlist's URL
	known   map[string]variable // by reference
	exports string              // parameters with variablePrefix
}

type variable struct {
	value  string
	chosen bool // it comes from the URL, so a viewer can choose it
}

// needsURL reports whether a playlist has variables that depend on its URL.
func needsURL(text []byte) bool {
	return bytes.Contains(text, []byte(defineTag)) && (bytes.Contains(text, []byte(`IMPORT="`)) || bytes.Contains(text, []byte(`QUERYPARAM="`)))
}

// define reads a tag of one kind: NAME, IMPORT or QUERYPARAM. It reports whether there is a value.
func (v *variables) define(kind, name string, tag []byte) bool {
	value, found := v.valueOf(kind, name, tag)
	breaksLine := strings.ContainsFunc(value, func(c rune) bool { return c < ' ' || c == '"' })
	if !found || breaksLine || len(v.known) >= maxVariables {
		return false
	}
	if v.known == nil {
		v.known = make(map[string]variable)
	}
	v.known["{$"+name+"}"] = variable{value: strings.ReplaceAll(value, " ", "%20"), chosen: kind != "NAME"}
	if param := variablePrefix + name + "." + strings.ReplaceAll(url.QueryEscape(value), "+", "%20"); len(v.exports)+len(param) < maxExports {
		v.exports = joinQuery(v.exports, param)
	}
	return true
}

func (v *variables) valueOf(kind, name string, tag []byte) (value string, found bool) {
	if match := definedAs.FindSubmatch(tag); kind == "NAME" && match != nil {
		return string(match[1]), true
	}
	prefix := name + "="
	if kind != "QUERYPARAM" {
		prefix = variablePrefix + name + "."
	}
	for param := range strings.SplitSeq(v.query, "&") {
		value, found = strings.CutPrefix(param, prefix)
		if found && kind != "NAME" {
			return identify.Unescape(value), true
		}
	}
	return "", false
}

// expand replaces the known variables, by at most maxLine bytes in all.
func (v *variables) expand(text string) (expanded string, chosen bool) {
	if len(v.known) == 0 {
		return text, false
	}
	room := maxLine
	expanded = reference.ReplaceAllStringFunc(text, func(ref string) string {
		known, ok := v.known[ref]
		room -= len(known.value)
		if !ok || room < 0 {
			return ref
		}
		chosen = chosen || known.chosen
		return known.value
	})
	return expanded, chosen
}

// define reads an EXT-X-DEFINE and returns the tag for the viewer. A player stops if its URL lacks a
// QUERYPARAM. At an edge that parameter may be sealed, and so are the queries that use it.
func (r *rewriter) define(tag []byte) []byte {
	match := definedBy.FindSubmatch(tag)
	if match == nil {
		return tag
	}
	kind := string(match[1])
	name := string(match[2])
	atViewer := r.viewer.define(kind, name, tag)
	atUpstream := r.upstream.define(kind, name, tag)
	if kind == "QUERYPARAM" && atUpstream && !atViewer {
		return []byte(defineTag + `NAME="` + name + `",VALUE=""`)
	}
	return tag
}

// withoutVariables removes the variables from an edge's query, unless upstream is a peer.
func withoutVariables(query string) string {
	if rest := without(query, variablePrefix); !hasHint(rest) {
		return rest
	}
	return query
}
