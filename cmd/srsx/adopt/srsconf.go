package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"srsx/cluster/textfile"
)

// directive is a statement of srs.conf. The methods that read one accept nil.
type directive struct {
	name     string
	args     []string
	children []*directive
	strays   int // the last arguments, which are on later lines than the first

	variable string // that stands for the directive, which then has no file

	file       *source
	start, end int // offsets in the file; end is after the semicolon or the closing brace
	argsStart  int
	bodyStart  int // after the opening brace; 0: it is no block
}

// get returns the directive at a path such as http_api.listen. As in SRS, the first of a name counts.
func (d *directive) get(path string) *directive {
	for name := range strings.SplitSeq(path, ".") {
		found := d.all(name)
		if len(found) == 0 {
			return nil
		}

		d = found[0]
	}

	return d
}

func (d *directive) all(name string) []*directive {
	if d == nil {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(d.children), func(child *directive) bool { return child.name != name })
}

// arg returns an argument, or "".
func (d *directive) arg(i int) string {
	if d == nil || i >= len(d.args) {
		return ""
	}

	return d.args[i]
}

// ownArgs returns the arguments without those that a missing semicolon has added.
func (d *directive) ownArgs() []string { return d.args[:len(d.args)-d.strays] }

// isOn reports whether a block has "enabled on". To SRS, yes and true mean off.
func (d *directive) isOn() bool { return d.get("enabled").arg(0) == "on" }

// place returns FILE:LINE, or the name of the variable.
func (d *directive) place() string {
	if d.variable != "" {
		return d.variable
	}

	return d.file.placeAt(d.start)
}

func (s *source) placeAt(offset int) string {
	return fmt.Sprintf("%s:%d", s.path, textfile.LineAt([]byte(s.text), offset))
}

// put gives a child other arguments, or adds it.
func (d *directive) put(name, args string) {
	child := d.get(name)
	switch {
	case child == nil:
		d.add(name + " " + args + ";")
	case len(child.args) == 0:
		child.file.replace(child.start, child.end, name+" "+args+";")
	case strings.Join(child.args, " ") != args:
		child.file.replace(child.start, child.end, child.file.text[child.start:child.argsStart]+args+";")
	}
}

// add inserts a statement at the start of a block, or at the end of the file.
func (d *directive) add(statement string) {
	if d.name == "" {
		d.file.replace(len(d.file.text), len(d.file.text), statement+"\n")
		return
	}

	if d.bodyStart == 0 { // SRS also takes "vhost NAME;"
		d.bodyStart = d.end - 1
		d.file.replace(d.bodyStart, d.bodyStart, " {")
		d.file.replace(d.bodyStart, d.end, " }")
	}

	d.file.replace(d.bodyStart, d.bodyStart, "\n"+d.file.indentAt(d.start)+"    "+statement)
}

// remove deletes all children of a name, with their lines if nothing else is there.
func (d *directive) remove(name string) {
	for _, child := range d.all(name) {
		file := child.file
		start, end := child.start, child.end
		if file.lineStart(start)+len(file.indentAt(start)) == start && file.text[end] == '\n' {
			start = file.lineStart(start)
			end++
		}

		file.replace(start, end, "")
	}
}

// The limits of a configuration. Files that include each other reach them.
const (
	maxIncludes = 1000
	maxDepth    = 32 // of blocks and includes
)

// srsToken matches as SrsConfDirective::read_token does. Quotes have no escapes, and within a word
// neither # nor } is special.
var srsToken = regexp.MustCompile(`^(?:\s+|#[^\n]*|[;{}]|"[^"]*"|'[^']*'|[^\s;{"'][^\s;{]*)`)

// srsParser reads one file of a configuration.
type srsParser struct {
	plan     *plan
	file     *source
	offset   int
	includes *int // so far, in all files
}

func parseSRS(p *plan) (*directive, error) {
	root := &directive{file: p.file}
	parser := srsParser{plan: p, file: p.file, includes: new(int)}

	return root, parser.readFile(root, 0)
}

func (r *srsParser) errorf(offset int, format string, args ...any) error {
	return fmt.Errorf("%s: %s", r.file.placeAt(offset), fmt.Sprintf(format, args...))
}

// next returns a token and its offset. The token is empty at the end of the file.
func (r *srsParser) next() (token string, offset int, err error) {
	for r.offset < len(r.file.text) {
		offset = r.offset
		token = srsToken.FindString(r.file.text[offset:])
		r.offset += len(token)

		switch {
		case token == "":
			return "", offset, r.errorf(offset, "the closing quote is missing")
		case strings.ContainsAny(token, "\u00a0\u3000“”‘’") && !strings.ContainsAny(token[:1], `#"'`):
			return "", offset, r.errorf(offset, "this line has a typographic space or quote, which SRS takes for a letter")
		case token[0] != '#' && strings.TrimSpace(token) != "":
			return token, offset, nil
		}
	}

	return "", len(r.file.text) - 1, nil
}

func (r *srsParser) readFile(parent *directive, depth int) error {
	last, err := r.readChildren(parent, depth)
	if err == nil && last == "}" {
		return r.errorf(r.offset-1, "this } closes no block")
	}

	return err
}

// readChildren reads up to a closing brace or the end of the file, and returns that token.
func (r *srsParser) readChildren(parent *directive, depth int) (last string, err error) {
	if depth > maxDepth {
		return "", r.errorf(r.offset, "blocks and includes are more than %d deep; does a file include itself?", maxDepth)
	}

	for {
		token, start, err := r.next()
		if err != nil || token == "" || token == "}" {
			return token, err
		}
		if token == ";" || token == "{" || unquote(token) == "" {
			return "", r.errorf(start, "want a name before %s", token)
		}

		d := &directive{name: unquote(token), file: r.file, start: start}
		err = r.readRest(d, depth)
		if err == nil && d.name == "include" {
			err = r.include(parent, d, depth)
		}
		if err != nil {
			return "", err
		}

		if d.name == "http_stream" && parent.name == "" { // its name before SRS 3
			d.name = "http_server"
		}
		parent.children = append(parent.children, d)
	}
}

// readRest reads the arguments of a directive, and its block.
func (r *srsParser) readRest(d *directive, depth int) error {
	for {
		previous := r.offset
		token, offset, err := r.next()
		if err != nil {
			return err
		}
		if d.argsStart == 0 {
			d.argsStart = offset
		}

		switch token {
		case "", "}":
			return r.errorf(d.start, "%.64q lacks its semicolon", d.name)
		case ";":
			d.end = r.offset
			return nil
		case "{":
			return r.readBlock(d, depth)
		}

		if unquote(token) == "" {
			continue
		}

		// Before 6.0.135, SRS reads on after a line without a semicolon.
		if d.strays > 0 || (len(d.args) > 0 && strings.Contains(r.file.text[previous:offset], "\n")) {
			d.strays++
		}
		d.args = append(d.args, unquote(token))
	}
}

func (r *srsParser) readBlock(d *directive, depth int) error {
	d.bodyStart = r.offset
	last, err := r.readChildren(d, depth+1)
	d.end = r.offset
	if err == nil && last == "" {
		return r.errorf(d.start, "the block %.64q lacks its }", d.name)
	}

	return err
}

// include reads the files of a directive. SRS finds them from its working directory, and expands no patterns.
func (r *srsParser) include(parent, d *directive, depth int) error {
	included := inclusion{start: d.start, end: d.end}
	for _, path := range d.args {
		*r.includes++
		if *r.includes > maxIncludes {
			return r.errorf(d.start, "more than %d files are included", maxIncludes)
		}

		file, err := readSource(r.plan.resolve(path))
		if err != nil {
			return r.errorf(d.start, "include: %v; -dir names the folder in which SRS starts", err)
		}

		r.plan.reservePorts(file.text)
		included.files = append(included.files, file)

		nested := srsParser{plan: r.plan, file: file, includes: r.includes}
		err = nested.readFile(parent, depth+1)
		if err != nil {
			return err
		}
	}

	r.file.includes = append(r.file.includes, included)

	return nil
}

func unquote(token string) string {
	if token[0] == '"' || token[0] == '\'' {
		return token[1 : len(token)-1]
	}

	return token
}
