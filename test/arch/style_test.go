package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These checks add to golangci-lint. Its initClause allows assignments, and its nolintlint ignores
// linters that are not enabled.

// parse parses a file of the repository, or source if that is not nil.
func parse(t *testing.T, positions *token.FileSet, name string, source any) *ast.File {
	t.Helper()
	parsed, err := parser.ParseFile(positions, filepath.Join("..", "..", name), source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// sideEffects returns the statements in the header of an if or switch that are no declarations.
func sideEffects(parsed *ast.File) (found []ast.Stmt) {
	for node := range ast.Preorder(parsed) {
		var header ast.Stmt
		switch node := node.(type) {
		case *ast.IfStmt:
			header = node.Init
		case *ast.SwitchStmt:
			header = node.Init
		case *ast.TypeSwitchStmt:
			header = node.Init
		}
		assignment, assigns := header.(*ast.AssignStmt)
		declares := assigns && assignment.Tok == token.DEFINE
		if header != nil && !declares {
			found = append(found, header)
		}
	}
	return found
}

func TestHeadersHaveNoSideEffects(t *testing.T) {
	positions := token.NewFileSet()
	for _, f := range sources(t) {
		for _, statement := range sideEffects(parse(t, positions, f.name, nil)) {
			t.Errorf("%s:%d: give the statement in this header a line of its own", f.name, positions.Position(statement.Pos()).Line)
		}
	}
}

func TestSideEffectsAreFound(t *testing.T) {
	for code, want := range map[string]int{
		"if f(); ok {}":                 1,
		"if err = f(); err != nil {}":   1,
		"if ok {} else if n += 2; ok{}": 1,
		"switch n++; {}":                1,
		"switch c <- 1; v.(type) {}":    1,
		"if err := f(); err != nil {}":  0,
		"switch v := v.(type) {}":       0,
		"for n = 0; n < 2; n++ {}":      0,
	} {
		parsed := parse(t, token.NewFileSet(), "x.go", "package x; func _() { "+code+" }")
		if got := len(sideEffects(parsed)); got != want {
			t.Errorf("%s: %d side effects; want %d", code, got, want)
		}
	}
}

var (
	enableSection = regexp.MustCompile(`(?m)^  enable:\n(    .*\n)+`)
	listItem      = regexp.MustCompile(`(?m)^    - (\w+)`)
	directive     = regexp.MustCompile(`^//nolint:([\w,]+)`)
)

func enabledLinters(t *testing.T) (names []string) {
	t.Helper()
	config, err := os.ReadFile(filepath.Join("..", "..", ".golangci.yml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range listItem.FindAllSubmatch(enableSection.Find(config), -1) {
		names = append(names, string(item[1]))
	}
	return names
}

// silencedLinters returns the linters that a comment turns off.
func silencedLinters(c *ast.Comment) []string {
	found := directive.FindStringSubmatch(c.Text)
	if found == nil {
		return nil
	}
	return strings.Split(found[1], ",")
}

func TestNolintNamesEnabledLinters(t *testing.T) {
	enabled := enabledLinters(t)
	positions := token.NewFileSet()
	for _, f := range sources(t) {
		for _, group := range parse(t, positions, f.name, nil).Comments {
			for _, c := range group.List {
				for _, name := range silencedLinters(c) {
					if !slices.Contains(enabled, name) {
						t.Errorf("%s:%d: .golangci.yml does not enable %s", f.name, positions.Position(c.Pos()).Line, name)
					}
				}
			}
		}
	}
}
