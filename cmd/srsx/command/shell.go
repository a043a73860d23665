package command

import (
	"path/filepath"
	"regexp"
	"strings"
)

// ProgramName returns a word that starts this program from a shell in any directory.
func ProgramName(arg0 string) string {
	if abs, err := filepath.Abs(arg0); err == nil && strings.Contains(arg0, "/") {
		arg0 = abs
	}

	return ShellQuote(arg0)
}

var plainWord = regexp.MustCompile(`^[\w./:@+-]+$`)

// ShellQuote returns a word as a POSIX shell needs it.
func ShellQuote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}

	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
