package admin

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// comments finds the comments of struct fields in the sources.
type comments struct {
	isRead  map[string]bool   // by import path
	byField map[string]string // by a name such as srsx/lb.Pool.Name
}

// read parses a package of this module, once.
func (c comments) read(t *testing.T, importPath string) {
	t.Helper()
	if c.isRead[importPath] {
		return
	}
	c.isRead[importPath] = true

	names, _ := filepath.Glob(filepath.Join("..", "..", strings.TrimPrefix(importPath, "srsx/"), "*.go")) // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.Inspect(file, func(node ast.Node) bool {
			if spec, ok := node.(*ast.TypeSpec); ok {
				c.addFields(importPath+"."+spec.Name.Name, spec.Type)
			}

			_, isFunction := node.(*ast.FuncDecl)
			return !isFunction
		})
	}
}

// addFields takes the comment above a field if it starts with the field's name, because any other may be a heading.
// Else it takes the comment behind the field.
func (c comments) addFields(owner string, definition ast.Expr) {
	ast.Inspect(definition, func(node ast.Node) bool {
		field, isField := node.(*ast.Field)
		if !isField {
			return true
		}

		for _, name := range field.Names {
			text := field.Doc.Text()
			if !strings.HasPrefix(text, name.Name+" ") {
				text = field.Comment.Text()
			}

			c.byField[owner+"."+name.Name] = text
			c.addFields(owner+"."+name.Name, field.Type)
		}

		return false
	})
}

var (
	goName = regexp.MustCompile(`\b[A-Z]\w*[a-z]\w*`)
	goLink = regexp.MustCompile(`\[(\w+\.)*[A-Z]\w*\]`)
)

// descriptionOf turns a comment into a description, with the JSON names of the struct's fields.
func descriptionOf(comment string, owner reflect.Type) string {
	return goName.ReplaceAllStringFunc(strings.Join(strings.Fields(comment), " "), func(word string) string {
		field, _ := owner.FieldByName(word)
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			return "`" + name + "`"
		}

		return word
	})
}

// description returns that of the field s.at, and fails the test if it has none.
func (s schemas) description(owner reflect.Type) string {
	comment := s.comments.byField[s.at]
	if comment == "" || goLink.MatchString(comment) {
		s.t.Errorf("%s needs a comment for users of the API: with its unit, and without links to Go", s.at)
	}

	return descriptionOf(comment, owner)
}
