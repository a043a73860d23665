package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// node is a YAML value with its aliases and merges resolved. A scalar keeps its text, so that the
// key decides whether 007 is a name or a number.
type node struct {
	kind  nodeKind
	key   string // in the parent mapping
	line  int    // of the key, if there is one
	text  string // of a scalar
	items []node // of a list or a mapping
	size  int    // nodes below this one, with aliases expanded
}

type nodeKind int

const (
	nullNode nodeKind = iota
	scalarNode
	listNode
	mappingNode
)

// Bounds that no configuration reaches. The parser's time is quadratic in the last two.
const (
	maxNodes = 500_000
	maxDepth = 32
	maxKeys  = 1000 // of one mapping
)

// lineError is an error at a line of the configuration file.
type lineError struct {
	error

	line int
}

func errorAt(line int, format string, args ...any) error {
	return lineError{fmt.Errorf(format, args...), line}
}

// parseYAML returns the documents of a file. Errors never quote a value, which may be a secret.
func parseYAML(text string) ([]node, error) {
	tokens, err := tokenize(text)
	if err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0)
	if err != nil {
		return nil, syntaxError(text, err)
	}
	var documents []node
	named := make(anchors)
	for _, document := range file.Docs {
		n, err := named.resolve(document.Body)
		if err != nil {
			return nil, err
		}
		documents = append(documents, n)
	}
	return documents, nil
}

// anchors holds the values that &name has marked so far.
type anchors map[string]node

func (a anchors) resolve(from ast.Node) (node, error) {
	if from == nil {
		return node{}, nil
	}
	line := from.GetToken().Position.Line
	switch v := from.(type) {
	case *ast.NullNode, *ast.DirectiveNode, *ast.CommentGroupNode:
		return node{line: line}, nil
	case *ast.AnchorNode:
		n, err := a.resolve(v.Value)
		if err == nil && n.kind == nullNode {
			return n, errorAt(line, "anchor without a value; %s", useQuotes)
		}
		a[v.Name.GetToken().Value] = n
		return n, err
	case *ast.AliasNode:
		n, ok := a[v.Value.GetToken().Value]
		if !ok {
			return n, errorAt(line, "alias without an anchor above it; %s", useQuotes)
		}
		return n, nil
	case *ast.TagNode:
		return a.resolveTag(v, line)
	case *ast.MappingKeyNode:
		return a.resolve(v.Value)
	case *ast.SequenceNode:
		return a.resolveList(v, line)
	case *ast.MappingNode:
		return a.resolveMapping(v.Values, line)
	case *ast.MappingValueNode:
		return a.resolveMapping([]*ast.MappingValueNode{v}, line)
	case *ast.LiteralNode:
		return node{kind: scalarNode, line: line, text: strings.TrimSpace(v.Value.Value)}, nil
	default:
		return node{kind: scalarNode, line: line, text: from.GetToken().Value}, nil
	}
}

// resolveTag accepts the standard tags. Others, such as !secret, expect a program that replaces them.
func (a anchors) resolveTag(tag *ast.TagNode, line int) (node, error) {
	n, err := a.resolve(tag.Value)
	switch tag.Start.Value {
	case "!!str", "!!int", "!!float", "!!bool", "!!seq", "!!map":
		return n, err
	case "!!null":
		return node{line: line}, err
	case "!!binary":
		if plain, invalid := base64.StdEncoding.DecodeString(n.text); invalid == nil {
			n.text = string(plain)
			return n, err
		}
	}
	return n, errorAt(line, "unsupported tag; %s", useQuotes)
}

// resolveList drops empty items, which remain when a value is commented out.
func (a anchors) resolveList(from *ast.SequenceNode, line int) (node, error) {
	list := node{kind: listNode, line: line}
	for _, value := range from.Values {
		item, err := a.resolve(value)
		if err == nil && item.kind != nullNode {
			err = list.add(item)
		}
		if err != nil {
			return list, err
		}
	}
	return list, nil
}

func (a anchors) resolveMapping(entries []*ast.MappingValueNode, line int) (node, error) {
	mapping := node{kind: mappingNode, line: line}
	var merged []node
	for _, entry := range entries {
		key, err := a.resolve(entry.Key)
		if err != nil {
			return mapping, err
		}
		value, err := a.resolve(entry.Value)
		if at, ok := errors.AsType[lineError](err); ok {
			return mapping, errorAt(at.line, "%s: %w", shownKey(key.text), err)
		}
		value.key = key.text
		value.line = key.line
		if entry.Key.IsMergeKey() {
			merged = append(merged, value.asList()...)
			continue
		}
		err = mapping.add(value)
		if err != nil {
			return mapping, err
		}
	}
	err := mapping.merge(merged)
	return mapping, err
}

// merge implements the key <<: a mapping's own keys come first, then those of earlier sources.
func (n *node) merge(sources []node) error {
	taken := make(map[string]bool)
	for _, item := range n.items {
		taken[item.key] = true
	}
	for _, source := range sources {
		if source.kind != mappingNode {
			return errorAt(source.line, "<<: want an alias of key: value pairs")
		}
		if err := n.count(source); err != nil {
			return err
		}
		for _, item := range source.items {
			if !taken[item.key] {
				n.items = append(n.items, item)
				taken[item.key] = true
			}
		}
	}
	return nil
}

func (n *node) add(item node) error {
	n.items = append(n.items, item)
	return n.count(item)
}

// count adds an item to the size. A long text counts as several nodes.
func (n *node) count(item node) error {
	n.size += 1 + item.size + len(item.text)/64
	if n.size > maxNodes {
		return errorAt(item.line, "more than %d values, with aliases expanded", maxNodes)
	}
	return nil
}

// asList returns the items of a list, or a single value as the only item.
func (n *node) asList() []node {
	if n.kind == listNode || n.kind == nullNode {
		return n.items
	}
	return []node{*n}
}
