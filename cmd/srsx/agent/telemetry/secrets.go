package telemetry

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode"

	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet/urltext"
)

const (
	mask = "..."

	// minDistinct is the length in bytes from which a secret is removed wherever it stands. A shorter one may be
	// a part of ordinary words and numbers, so it is removed only as a whole value or a whole part of an address.
	minDistinct = 8
)

// Secrets removes secrets from texts: those that the peer knows, and those that have the form of one.
// The zero value knows none. It is safe for concurrent use, and takes no lock.
type Secrets struct {
	configured atomic.Pointer[secretList]
	streamKeys atomic.Pointer[streamkey.Keys]
}

type secretList struct {
	long  *strings.Replacer // nil: there are none
	short map[string]bool
}

// Set replaces the secrets of the configuration.
func (s *Secrets) Set(secrets []string) {
	list := secretList{short: make(map[string]bool)}

	var long []string
	for _, secret := range secrets {
		quoted := strconv.Quote(secret)
		spellings := slices.Compact([]string{secret, quoted[1 : len(quoted)-1], url.PathEscape(secret), url.QueryEscape(secret)})

		for _, spelling := range spellings {
			if len(spelling) >= minDistinct {
				long = append(long, spelling)
			} else if spelling != "" {
				list.short[spelling] = true
			}
		}
	}

	slices.SortFunc(long, func(a, b string) int { return len(b) - len(a) }) // one may start with another

	var pairs []string
	for _, secret := range long {
		pairs = append(pairs, secret, mask)
	}
	if len(pairs) > 0 {
		list.long = strings.NewReplacer(pairs...)
	}

	s.configured.Store(&list)
}

// SetStreamKeys lets Hide find a stream key that has lost its prefix.
func (s *Secrets) SetStreamKeys(keys streamkey.Keys) { s.streamKeys.Store(&keys) }

// Hide returns a text with "..." in place of each secret, and "***" in place of a login.
func (s *Secrets) Hide(text string) string {
	if list := s.configured.Load(); list != nil {
		text = list.hideShort(list.hideLong(text))
	}

	return s.hideBareKeys(hideByForm(text))
}

// hideInMessage is Hide for the message of a line, which must stay "ready" even if that is a password.
func (s *Secrets) hideInMessage(text string) string {
	if len(text) < minDistinct {
		return text
	}

	return s.Hide(text)
}

func (l *secretList) hideLong(text string) string {
	if l.long == nil || len(text) < minDistinct {
		return text
	}

	return l.long.Replace(text)
}

// addressPart matches a separator with the word after it, or the first part of a path.
var addressPart = regexp.MustCompile(`[/?&=,"][^/?&=,";:\s]+|^[^/?&=,";:\s]+`)

func (l *secretList) hideShort(text string) string {
	if l.short[text] {
		return mask
	}
	if len(l.short) == 0 {
		return text
	}

	return addressPart.ReplaceAllStringFunc(text, func(part string) string {
		word := strings.TrimLeft(part, `/?&=,"`)
		separator := strings.TrimSuffix(part, word)

		isSecret := l.short[word] || l.short[strings.TrimSuffix(word, path.Ext(word))]
		if isSecret && (separator != "" || strings.HasPrefix(text, word+"/")) {
			return separator + mask
		}

		return part
	})
}

func (s *Secrets) hideBareKeys(text string) string {
	const size = 32 // characters of a stream key after its prefix

	keys := s.streamKeys.Load()
	if keys == nil || len(text) < size {
		return text
	}

	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if len(word) == size && keys.Reveals(word) {
			text = strings.ReplaceAll(text, word, mask)
		}
	}

	return text
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// The forms of secrets. The first group of each stays. They also match what was cut or escaped.
var (
	edgeToken   = regexp.MustCompile(`(?i)(sxe(?:_|%(?:25)*5f))[0-9a-f]{8,}`)
	parameter   = regexp.MustCompile(`(?i)((?:key|sign|token|secret|password|passphrase|` + access.PullParameter + `)(?:=|%(?:25)*3d))[^&,;\s"]+`)
	clusterKey  = regexp.MustCompile(`(^|[\s"=])[A-Za-z0-9+/]{43}=\B`)
	tokenInPath = regexp.MustCompile(`(/v1/+srs/+(?:register|hooks)/)[^\s";]+`)
	bearerToken = regexp.MustCompile(`(Bearer )[^\s"]{8,}`)

	// placeholder ends a form in a message that explains it.
	placeholder = regexp.MustCompile(`[=/](?:KEY|TOKEN)$`)
)

// hideByForm runs for each value of each line, so a cheap test comes before each pattern.
func hideByForm(text string) string {
	text = urltext.HideLogins(streamkey.Hide(text))

	if strings.Contains(text, "xe") || strings.Contains(text, "XE") {
		text = hideForm(edgeToken, text)
	}
	if strings.ContainsAny(text, "=%") {
		text = hideForm(clusterKey, hideForm(parameter, text))
	}
	if strings.Contains(text, "/srs/") {
		text = hideForm(tokenInPath, text)
	}
	if strings.Contains(text, "Bearer ") {
		text = hideForm(bearerToken, text)
	}

	return text
}

func hideForm(form *regexp.Regexp, text string) string {
	return form.ReplaceAllStringFunc(text, func(found string) string {
		if placeholder.MatchString(found) {
			return found
		}

		return form.ReplaceAllString(found, "${1}"+mask)
	})
}
