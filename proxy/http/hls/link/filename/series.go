package filename

import (
	"path"
	"strconv"
	"strings"
)

// Series is the name of consecutive segments without their number.
type Series struct {
	Stem, ext string
	Numbered  bool
}

// SeriesOf returns the series of a file. A playlist is a series of its own.
func SeriesOf(file string) Series {
	ext := path.Ext(file)
	name := file[:len(file)-len(ext)]
	if KindOf(ext) == Playlist {
		return Series{Stem: name, ext: ext}
	}
	stem := strings.TrimRight(name, "0123456789")
	return Series{Stem: stem, ext: ext, Numbered: stem != name}
}

// Scope is the series as a MAC covers it.
func (s Series) Scope() string { return s.Stem + "/" + s.ext + "/" + strconv.FormatBool(s.Numbered) }

// Contains is a cheaper form of s == SeriesOf(file).
func (s Series) Contains(file string) bool {
	rest, hasStem := strings.CutPrefix(file, s.Stem)
	number, hasExt := strings.CutSuffix(rest, s.ext)
	isNumber := !strings.ContainsFunc(number, func(c rune) bool { return c < '0' || c > '9' })
	return hasStem && hasExt && isNumber && s.Numbered == (number != "")
}
