package adopt

import (
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"srsx/cluster/textfile"
)

// source is a file of the server, with the changes that it needs.
type source struct {
	path     string
	text     string       // in UTF-8, with LF after every line
	edits    []udiff.Edit // they do not overlap
	includes []inclusion
}

// inclusion is a part of a text that stands for other files.
type inclusion struct {
	start, end int
	files      []*source
}

func readSource(path string) (*source, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}

	return &source{path: path, text: strings.TrimSuffix(string(text), "\n") + "\n"}, nil
}

func (s *source) replace(start, end int, text string) {
	s.edits = append(s.edits, udiff.Edit{Start: start, End: end, New: text})
}

// lineStart returns the offset of the line that has an offset.
func (s *source) lineStart(offset int) int { return strings.LastIndexByte(s.text[:offset], '\n') + 1 }

// indentAt returns the spaces with which that line starts.
func (s *source) indentAt(offset int) string {
	line := s.text[s.lineStart(offset):]
	return line[:len(line)-len(strings.TrimLeft(line, " \t"))]
}

func (s *source) apply(edits []udiff.Edit) string {
	text, err := udiff.Apply(s.text, edits)
	if err != nil {
		panic(err) // a bug, after which no file may be written
	}

	return text
}

// whole returns the changed text. An included file that changes becomes a part of it, so the original can stay as it is.
func (s *source) whole() string {
	edits := slices.Clone(s.edits)
	for _, include := range s.includes {
		var text strings.Builder
		isChanged := false
		for _, file := range include.files {
			changed := file.whole()
			isChanged = isChanged || changed != file.text
			text.WriteString(changed)
		}

		if isChanged {
			edits = append(edits, udiff.Edit{Start: include.start, End: include.end, New: text.String()})
		}
	}

	return s.apply(edits)
}

// diff returns the changes of the file and of all that it includes, as input for patch(1).
func (s *source) diff() string {
	const contextLines = 1

	diff, _ := udiff.ToUnified(s.path, s.path, s.text, udiff.Lines(s.text, s.apply(s.edits)), contextLines) // those edits are valid

	diffs := []string{diff}
	for _, include := range s.includes {
		for _, file := range include.files {
			if next := file.diff(); !slices.Contains(diffs, next) { // several vhosts may include one file
				diffs = append(diffs, next)
			}
		}
	}

	return strings.Join(diffs, "")
}
