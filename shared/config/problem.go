package config

import (
	"errors"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// Problem is one thing that is wrong with a document, or one warning about it.
// It never holds the text of a field in which somebody might have put a secret.
type Problem struct {
	// Path is where: "providers.zerion.timeout.connect"; empty for the document.
	Path string `json:"path"`
	// Message is what is wrong, Remedy what to do about it.
	Message string `json:"message"`
	Remedy  string `json:"remedy"`
	// Line counts from 1; 0 is unknown.
	Line int `json:"line,omitempty"`

	large bool // it is about the size of the whole document
}

// Error is `line 3: path: message (remedy)`, without the parts that are empty.
func (p Problem) Error() string {
	var s strings.Builder
	if p.Line > 0 {
		s.WriteString("line " + strconv.Itoa(p.Line) + ": ")
	}
	if p.Path != "" {
		s.WriteString(p.Path + ": ")
	}
	s.WriteString(p.Message)
	if p.Remedy != "" {
		s.WriteString(" (" + p.Remedy + ")")
	}
	return s.String()
}

// withoutLine makes the problems of two texts of a document comparable.
func (p Problem) withoutLine() Problem {
	p.Line = 0
	return p
}

// Problems is everything that is wrong with a document, in the order of its lines.
type Problems []Problem

// MaxListed is the length at which a list of problems or warnings ends for its reader.
const MaxListed = 100

// Listed returns the problems that are shown, and the number of the rest.
func (ps Problems) Listed() (shown Problems, more int) {
	shown = ps[:min(len(ps), MaxListed)]
	return shown, len(ps) - len(shown)
}

// Error has one problem a line, as far as they are Listed.
func (ps Problems) Error() string {
	shown, more := ps.Listed()
	var lines []string
	for _, p := range shown {
		lines = append(lines, p.Error())
	}
	if more > 0 {
		lines = append(lines, "and "+strconv.Itoa(more)+" more")
	}
	return strings.Join(lines, "\n")
}

// Without returns the problems that are not among the older ones, on whatever line.
func (ps Problems) Without(older []Problem) Problems {
	known := make(map[Problem]bool, len(older))
	for _, p := range older {
		known[p.withoutLine()] = true
	}
	return slices.DeleteFunc(slices.Clone(ps), func(p Problem) bool { return known[p.withoutLine()] })
}

// Is makes errors.Is find ErrTooLarge.
func (ps Problems) Is(target error) bool {
	return target == ErrTooLarge && slices.ContainsFunc(ps, func(p Problem) bool { return p.large })
}

// FirstProblem is the beginning of err in one line, for the status.
func FirstProblem(err error) string {
	const maxBytes = 500
	text := err.Error()
	if problems, ok := errors.AsType[Problems](err); ok && len(problems) > 0 {
		text = problems[0].Error()
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxBytes {
		text = strings.ToValidUTF8(text[:maxBytes], "") + "..."
	}
	return text
}

// report collects what is found while a document is read.
type report struct {
	problems, warnings Problems
	lines              map[string]int                  // path of each value that is given
	broken             map[string]bool                 // paths whose value could not be read
	lookup             func(string) (string, bool)     // of environment variables; nil = there are none
	accepted           func(path string, n *node) bool // whether a value has been published before
	values             map[string]*node                // of the variables, by path; nil = the File is not kept
	plansBefore        map[string]*Plan                // of the document that is revised
	plansReplaced      map[string]*Plan                // of the document that a whole one replaces
	patch              *node                           // of the command that revises it; nil = there is none
	variableBytes      int                             // that variables have added so far
	oversized          *Problem                        // nil until they would exceed the size of a document
	builtInBases       map[string]string               // the built-in plan that a plan extends, also through others

	published bool // It is a stored revision, in which the defaults of new input do not hold.
	stored    bool // It has been accepted before, with its warnings.
	quiet     bool // Nobody reads the warnings, so the slow ones are skipped.
	revised   bool // It is an edited copy of a published document, so its lists are complete.
}

func newReport() *report {
	return &report{lines: map[string]int{}, broken: map[string]bool{}, builtInBases: map[string]string{}, accepted: func(string, *node) bool { return false }}
}

// unreadable records a value that has not become part of the document, so that
// nobody draws conclusions from its absence.
func (r *report) unreadable(path string, p *Problem) {
	r.refuse(path, p.Message, p.Remedy)
	r.broken[path] = true
}

// refuse records a problem, unless it may only be the consequence of a value that
// could not be read.
func (r *report) refuse(path, message, remedy string) {
	for at := path; at != ""; at = parent(at) {
		if r.broken[at] {
			return
		}
	}
	r.problems = append(r.problems, Problem{Path: path, Message: message, Remedy: remedy, Line: r.line(path)})
}

func (r *report) warn(path, message, remedy string) {
	r.warnings = append(r.warnings, Problem{Path: path, Message: message, Remedy: remedy, Line: r.line(path)})
}

func (r *report) given(path string) bool {
	_, ok := r.lines[path]
	return ok
}

// line is the line of the value or, if it is absent, of what should hold it.
func (r *report) line(path string) int {
	for at := path; at != ""; at = parent(at) {
		if line, ok := r.lines[at]; ok {
			return line
		}
	}
	return 0
}

func sortByLine(ps Problems) {
	sort.SliceStable(ps, func(i, j int) bool { return ps[i].Line < ps[j].Line })
}

// child is the path of a field. A key that could be mistaken for a path or that
// would upset a terminal is quoted.
func child(path, key string) string {
	if key == "" || len(key) > maxQuote || strings.ContainsFunc(key, needsQuotes) {
		key = quote(key)
	}
	if path == "" {
		return key
	}
	return path + "." + key
}

func needsQuotes(c rune) bool {
	return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-')
}

func parent(path string) string {
	return path[:max(strings.LastIndexAny(path, ".["), 0)]
}

const maxQuote = 64

// quote shows text that a user has written, shortened so that it cannot flood a log.
func quote(text string) string {
	if len(text) > maxQuote {
		return strconv.QuoteToASCII(text[:maxQuote]) + "..."
	}
	return strconv.QuoteToASCII(text)
}

// ShortList joins the first names, and counts the rest.
func ShortList(names []string, shown int) string {
	if len(names) > shown {
		return ShortList(names[:shown], shown) + " and " + strconv.Itoa(len(names)-shown) + " more"
	}
	return strings.Join(names, ", ")
}
