package link

import (
	"bytes"
	"net/url"
	"regexp"
	"strings"

	"srsx/proxy/gate/identify"
	"srsx/proxy/media/m3u8"
)

// variablePrefix starts a parameter that follows the hint of a variant and has one of the master's
// variables, for IMPORT. Peers keep parameters of this name from the origin.
const variablePrefix = HintParam + "=."

const (
	defineTag    = "#EXT-X-DEFINE"
	maxVariables = 256
	maxExports   = 1 << 10 // bytes
)

var (
	reference = regexp.MustCompile(`\{\$[\w-]+\}`)
	validName = regexp.MustCompile(`^[\w-]+$`)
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

// definitionOf returns the kind of an EXT-X-DEFINE and the name of its variable, or "".
func definitionOf(tag m3u8.Line) (kind, name string) {
	for a := range m3u8.Attributes(tag.Value) {
		isKind := a.Name == "NAME" || a.Name == "IMPORT" || a.Name == "QUERYPARAM"
		if isKind && a.Quoted && validName.MatchString(a.Value) {
			return a.Name, a.Value
		}
	}
	return "", ""
}

// define reads a tag of one kind: NAME, IMPORT or QUERYPARAM. It reports whether there is a value.
func (v *variables) define(kind, name string, tag m3u8.Line) bool {
	value, found := v.valueOf(kind, name, tag)
	breaksLine := strings.ContainsFunc(value, func(c rune) bool { return c < ' ' || c == '"' })
	if !found || breaksLine || len(v.known) >= maxVariables {
		return false
	}
	if v.known == nil {
		v.known = make(map[string]variable)
	}

	v.known["{$"+name+"}"] = variable{value: strings.ReplaceAll(value, " ", "%20"), chosen: kind != "NAME"}
	param := variablePrefix + name + "." + strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	if len(v.exports)+len(param) < maxExports {
		v.exports = JoinQuery(v.exports, param)
	}
	return true
}

func (v *variables) valueOf(kind, name string, tag m3u8.Line) (value string, found bool) {
	if kind == "NAME" {
		return tag.Attribute("VALUE")
	}

	prefix := name + "="
	if kind != "QUERYPARAM" {
		prefix = variablePrefix + name + "."
	}

	for param := range strings.SplitSeq(v.query, "&") {
		value, found = strings.CutPrefix(param, prefix)
		if found {
			return identify.Unescape(value), true
		}
	}
	return "", false
}

// expand replaces the known variables, by at most MaxLine bytes in all.
func (v *variables) expand(text string) (expanded string, chosen bool) {
	if len(v.known) == 0 {
		return text, false
	}

	room := MaxLine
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
func (r *Rewriter) define(tag m3u8.Line) string {
	kind, name := definitionOf(tag)
	if kind == "" {
		return tag.Text
	}

	r.isPersonal = r.isPersonal || kind != "NAME"
	atViewer := r.viewer.define(kind, name, tag)
	atUpstream := r.upstream.define(kind, name, tag)
	if kind == "QUERYPARAM" && atUpstream && !atViewer {
		return defineTag + `:NAME="` + name + `",VALUE=""`
	}
	return tag.Text
}

// ReadsQuery reports whether a playlist takes a variable from the query of its address.
func ReadsQuery(section Section) bool { return bytes.Contains(section.Text, []byte(`QUERYPARAM="`)) }

// VariablesIn returns the part of an edge's query that has the variables of a master. They may hold a viewer's token.
func VariablesIn(query string) string {
	at := strings.Index(query, variablePrefix)
	if at < 0 {
		return ""
	}

	return query[at:]
}

// WithoutVariables removes the variables from an edge's query, unless upstream is a peer.
func WithoutVariables(query string) string {
	if rest := WithoutParams(query, variablePrefix); !HasHint(rest) {
		return rest
	}
	return query
}
