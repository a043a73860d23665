// Package urltext reads and escapes the parts of a URL as they are written. Clients and origins do
// not follow the rules of net/url.
package urltext

import (
	"cmp"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// BareHost removes port and brackets.
func BareHost(host string) string {
	if strings.Contains(host, ":") { // the error for a missing port would cost an allocation
		if h, _, err := net.SplitHostPort(host); err == nil {
			return h
		}
	}
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
}

// EscapeBarePercent escapes each percent sign that starts no escape, so that net/url can parse text.
func EscapeBarePercent(text string) string {
	if _, err := url.PathUnescape(text); err == nil {
		return text
	}
	return percentSign.ReplaceAllStringFunc(text, func(found string) string { return "%" + cmp.Or(found[1:], "25") })
}

var percentSign = regexp.MustCompile(`%([[:xdigit:]]{2})?`)

// SRSPairs splits parameters as SRS does. Each of = , ; & and && ends a field, the fields are
// key and value in turn, nothing is decoded, and the last of equal keys counts.
func SRSPairs(text string) map[string]string {
	if text == "" {
		return nil
	}
	pairs := make(map[string]string)
	next := func() (field string) {
		end := strings.IndexAny(text, "=,;&")
		switch {
		case end < 0:
			field = text
			text = ""
		case strings.HasPrefix(text[end:], "&&"):
			field = text[:end]
			text = text[end+2:]
		default:
			field = text[:end]
			text = text[end+1:]
		}
		return field
	}
	for text != "" {
		key := next()
		pairs[key] = next()
	}
	return pairs
}

// SRSQuery reads the query of a URL as SRS does.
func SRSQuery(query string) map[string]string {
	query, _, _ = strings.Cut(query, "#")
	return SRSPairs(query)
}

// DottedVHost stands for ?vhost= at SRS, for encoders that allow no question mark in an app.
const DottedVHost = "...vhost..."

// IsVHostKey reports whether a parameter with this name selects a vhost at SRS.
func IsVHostKey(field string) bool { return field == "vhost" || field == "domain" }

// PullQuery returns a viewer's query for a pull that others share. It drops each parameter that
// could select another vhost than the given one at SRS.
func PullQuery(query, vhost string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		fields := strings.FieldsFunc(pair, func(r rune) bool { return strings.ContainsRune("=,;?#", r) })
		selects := slices.ContainsFunc(fields, IsVHostKey) || strings.Contains(pair, DottedVHost)
		return selects && pair != "vhost="+vhost && pair != "domain="+vhost
	}), "&")
}

// WithoutURLs escapes each :// in a query. SRS takes an HTTP request that has one for an absolute URL.
// It then ignores Host, and since 7.0.72 it serves the path of that URL.
func WithoutURLs(query string) string { return strings.ReplaceAll(query, "://", "%3A//") }

// WithoutSlashes escapes each slash in a query. For RTMP and live HTTP bodies, SRS takes the stream's
// name from behind the last slash, also within parameters.
func WithoutSlashes(query string) string { return strings.ReplaceAll(query, "/", "%2F") }

var (
	login      = regexp.MustCompile(`[\w.%-]+:(?:[^/\s]|/[^/\s])\S*@`)
	cameraPath = regexp.MustCompile(`(?i)(rtsps?://[^/?\s]+)[/?][^\s"]*[^\s":;,]`)
)

// HideLogins removes USER:PASSWORD@ and the path of each RTSP address from a message. Messages quote what an
// operator has typed, and that may be an address in the wrong place.
func HideLogins(text string) string {
	if strings.Contains(text, "@") {
		text = login.ReplaceAllStringFunc(text, func(found string) string {
			if strings.EqualFold(found, "USER:PASSWORD@") { // the message explains the form
				return found
			}
			return "***@"
		})
	}
	if strings.Contains(text, "://") {
		text = cameraPath.ReplaceAllString(text, "$1/***")
	}

	return text
}
