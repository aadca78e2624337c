// Package jsonpath finds the values at fixed paths in JSON that arrives in pieces, in constant
// memory. It does not validate: of malformed text it finds what it finds.
package jsonpath

import (
	"bytes"
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// Bounds of paths. MaxText holds a name of 64 bytes that is escaped throughout.
const (
	MaxDepth = 8
	MaxText  = 6 * 64
)

// Paths are names with dots between them, such as usage.total. The zero value has none.
type Paths struct{ nodes []node }

type node struct {
	names    []string
	children []int
	wanted   bool
	list     bool // if its value is an array, the objects in it are searched
}

// Add returns the id of a path, which is above 0; 0 if it is too deep.
func (p *Paths) Add(path string) (id int) { return p.add(path, false) }

// AddThroughLists is Add for a path that leads through arrays of objects, and so may have many values.
func (p *Paths) AddThroughLists(path string) (id int) { return p.add(path, true) }

func (p *Paths) add(path string, throughLists bool) (id int) {
	if p.nodes == nil {
		p.nodes = make([]node, 1)
	}
	if strings.Count(path, ".") >= MaxDepth {
		return 0
	}
	for name := range strings.SplitSeq(path, ".") {
		n := &p.nodes[id]
		n.list = n.list || throughLists
		if i := slices.Index(n.names, name); i >= 0 {
			id = n.children[i]
			continue
		}
		id = len(p.nodes)
		n.names, n.children = append(n.names, name), append(n.children, id)
		p.nodes = append(p.nodes, node{})
	}
	p.nodes[id].wanted = true
	return id
}

// IsEmpty reports whether there is nothing to find.
func (p *Paths) IsEmpty() bool { return p.nodes == nil }

// Value is a string, number, true or false.
type Value struct {
	Path   int
	Text   []byte // valid until the next call; of a longer string, the first MaxText bytes as written
	Quoted bool
}

// Scanner reads documents that follow each other. The elements of an outermost array count as
// documents. The zero value is at the beginning.
type Scanner struct {
	open    [2 * MaxDepth]int32 // the nodes of the containers on a path that are open; negative for an array
	depth   int                 // how many those are
	skipped int                 // open containers that are on no path
	member  int                 // the node whose value comes next; 0 = none
	wantKey bool
	ended   int // documents

	token   token
	escaped bool // the last byte of the string was an unpaired backslash
	length  int  // of the token so far; text has the beginning
	text    [MaxText]byte
}

type token uint8

const (
	none token = iota
	key
	quoted
	ignored // a string that is not wanted
	literal
)

// Reset begins another document.
func (s *Scanner) Reset() {
	s.depth, s.skipped, s.member, s.wantKey, s.token, s.escaped = 0, 0, 0, false, none, false
}

// Documents is how many have ended.
func (s *Scanner) Documents() int { return s.ended }

// Next returns the first value in a piece that is not null, and what follows it.
func (s *Scanner) Next(p *Paths, piece []byte) (v Value, rest []byte, found bool) {
	for len(piece) > 0 && !found {
		switch s.token {
		case none:
			piece = s.structure(p, piece)
		case literal:
			n := 0
			for n < len(piece) && piece[n] > ' ' && piece[n] != ',' && piece[n] != '}' && piece[n] != ']' {
				n++
			}
			s.keep(piece[:n])
			if n < len(piece) {
				v, s.token = Value{Path: s.member, Text: s.kept()}, none
				found, s.member = string(v.Text) != "null", 0
			}
			piece = piece[n:]
		default:
			n, ended := s.stringEnd(piece)
			if s.token != ignored {
				s.keep(piece[:n])
			}
			if !ended {
				return v, nil, false
			}
			piece = piece[n+1:]
			v, found = s.endString(p)
		}
	}
	return v, piece, found
}

// structure reads up to the beginning of a string or a wanted literal.
func (s *Scanner) structure(p *Paths, piece []byte) []byte {
	for i, c := range piece {
		switch {
		case c == '"':
			s.token, s.length = ignored, 0
			if s.skipped == 0 && s.wantKey {
				s.token = key
			} else if s.member > 0 && p.nodes[s.member].wanted {
				s.token = quoted
			}
			return piece[i+1:]
		case s.skipped > 0:
			switch c {
			case '{', '[':
				s.skipped++
			case '}', ']':
				s.skipped--
			}
		case s.depth > 0 && s.open[s.depth-1] < 0:
			s.inList(c)
		case c == '[' && s.member > 0 && p.nodes[s.member].list:
			s.open[s.depth], s.depth, s.member = -int32(s.member), s.depth+1, 0
		case c == '{' && (s.depth == 0 || (s.member > 0 && p.nodes[s.member].names != nil)):
			s.open[s.depth], s.depth, s.member, s.wantKey = int32(s.member), s.depth+1, 0, true
		case s.depth == 0, c <= ' ', c == ':':
		case c == '{', c == '[':
			s.skipped, s.member = 1, 0
		case c == '}':
			s.depth, s.member, s.wantKey = s.depth-1, 0, false
			if s.depth == 0 {
				s.ended++
			}
		case c == ',':
			s.member, s.wantKey = 0, true
		case s.member > 0 && p.nodes[s.member].wanted && c != ']':
			s.token, s.length = literal, 0
			return piece[i:]
		}
	}
	return nil
}

// inList reads a byte between the elements of an array that is on a path.
func (s *Scanner) inList(c byte) {
	switch c {
	case '{':
		s.open[s.depth], s.depth, s.wantKey = -s.open[s.depth-1], s.depth+1, true
	case '[':
		s.skipped = 1
	case ']', '}':
		s.depth--
	}
}

// stringEnd is how much of a piece belongs to the string.
func (s *Scanner) stringEnd(piece []byte) (n int, ended bool) {
	for {
		i := bytes.IndexByte(piece[n:], '"')
		end := n + i
		if i < 0 {
			end = len(piece)
		}
		slashes := 0
		for end-slashes > n && piece[end-slashes-1] == '\\' {
			slashes++
		}
		escaped := (slashes%2 == 1) != (s.escaped && end-slashes == n)
		s.escaped = escaped && i < 0
		if i < 0 || !escaped {
			return end, i >= 0
		}
		n = end + 1
	}
}

func (s *Scanner) endString(p *Paths) (v Value, found bool) {
	was := s.token
	s.token = none
	if was != ignored {
		v = Value{s.member, s.unescaped(), true}
	}
	s.member = 0
	if was == key {
		s.wantKey = false
		n := &p.nodes[s.open[s.depth-1]]
		for i, name := range n.names {
			if name == string(v.Text) {
				s.member = n.children[i]
			}
		}
	}
	return v, was == quoted
}

func (s *Scanner) keep(text []byte) {
	copy(s.text[min(s.length, MaxText):], text)
	s.length = min(s.length+len(text), MaxText+1)
}

func (s *Scanner) kept() []byte { return s.text[:min(s.length, MaxText)] }

func (s *Scanner) unescaped() []byte {
	if s.length > MaxText {
		return s.kept()
	}
	return jsonrpc.Unescape(s.kept())
}
