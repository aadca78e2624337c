package config

import (
	"bytes"
	"fmt"
)

// kind is what a node is; the zero value is null.
type kind uint8

const (
	kindNull kind = iota
	kindBool
	kindNumber
	kindString
	kindList
	kindObject
)

var kindNames = [...]string{"null", "true or false", "a number", "text", "a list", "an object"}

// node is what YAML and JSON have in common: the one form that binder reads.
type node struct {
	text   string  // of a scalar; "true" or "false", or the decimal digits of a number
	items  []*node // of a list
	fields []field // of an object, in the order of the document, duplicates included
	line   int

	kind    kind
	omitted bool // It is the null of a YAML key with nothing after it.
}

type field struct {
	key   string
	line  int
	value *node
}

// has reports whether an object holds a field that is not null.
func (n *node) has(key string) bool {
	for _, f := range n.fields {
		if f.key == key && f.value.kind != kindNull {
			return true
		}
	}
	return false
}

// count is the number of values in a tree.
func (n *node) count() int {
	sum := 1
	for _, element := range n.items {
		sum += element.count()
	}
	for _, f := range n.fields {
		sum += f.value.count()
	}
	return sum
}

// textSize is the number of bytes in the names and values of a tree.
func (n *node) textSize() int {
	sum := len(n.text)
	for _, element := range n.items {
		sum += element.textSize()
	}
	for _, f := range n.fields {
		sum += len(f.key) + f.value.textSize()
	}
	return sum
}

// wrongType does not show what was found: it might be a misplaced secret.
func wrongType(n *node, want, remedy string) *Problem {
	return &Problem{Message: "expected " + want + ", found " + kindNames[n.kind], Remedy: remedy}
}

// budget is how many values, and how much text, may still come.
type budget struct {
	bounds
	spent     int
	textSpent int // in bytes
}

func (b bounds) budget() budget { return budget{bounds: b} }

func (b bounds) exceeded(line int) *Problem {
	return &Problem{Message: "the document has too many values", Remedy: fmt.Sprintf("at most %d, each use of an alias counted", b.nodes), Line: line, large: true}
}

// tooLarge is the problem of a document that exceeds its size. circumstance is empty, or ends with a comma and a space.
func (b bounds) tooLarge(circumstance string, line int) *Problem {
	return &Problem{Message: fmt.Sprintf("%sthe document is larger than %d MiB", circumstance, b.size>>20), Remedy: "shorten it", Line: line, large: true}
}

// spendText counts a name or a value of YAML, where each use of an alias repeats them.
func (b *budget) spendText(text string, line int) *Problem {
	if b.textSpent += len(text); b.textSpent > b.size {
		return b.tooLarge("with each use of an alias counted, ", line)
	}
	return nil
}

func (b *budget) spend(depth, line int) *Problem {
	if b.spent++; b.spent > b.nodes {
		return b.exceeded(line)
	}
	if depth > maxDepth {
		return &Problem{Message: "the document is nested too deeply", Remedy: "at most 64 levels", Line: line}
	}
	return nil
}

// parseTree chooses the format by content.
func parseTree(data []byte, most bounds) (*node, *Problem) {
	if bytes.HasPrefix(bytes.TrimLeft(data, " \t\r\n"), []byte("{")) {
		return parseJSON(data, most)
	}
	return parseYAML(data, most)
}
