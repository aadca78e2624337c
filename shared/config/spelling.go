package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// People spell values in more ways than the canonical form has. respell maps those that can
// mean only one thing onto it, so stored documents stay readable by every release.

var (
	groupedNumber = lazyRegexp(`^(?:[1-9][0-9]{0,2}(?:,[0-9]{3})+|[0-9]+(?:_[0-9]+)*)(?:\.[0-9]+)?$`)
	signedInteger = lazyRegexp(`^-?[0-9]+$`)
	scaledNumber  = lazyRegexp(`^([0-9.]+) ?([kKMG])$`)
	decimalComma  = lazyRegexp(`^[0-9][0-9.]*(?:, ?[0-9.]+)+[kKMG]?$`)
	thousandsDot  = lazyRegexp(`^[1-9][0-9]{0,2}\.[0-9]{3}$`)
	spelledTime   = lazyRegexp(`^([0-9]{1,5}) ?(?:(d)|(second|minute|hour|day|week)s?)$`)
	ungroup       = strings.NewReplacer(",", "", "_", "")
)

// respell returns n as the reader of target expects it, or nil after a problem.
func (b binder) respell(path string, n *node, target any) *node {
	n = b.respellForm(path, n, target)
	if n == nil || n.kind != kindString {
		return n
	}
	switch target.(type) {
	case *Rate:
		return b.respellUnit(path, n, new(Rate).read, cleanRate)
	case *ByteSize:
		return b.respellUnit(path, n, new(ByteSize).read, cleanSize)
	case *Duration, *Per:
		return b.respellUnit(path, n, new(Duration).read, cleanDuration)
	}
	return n
}

// respellUnit changes n only if that makes it readable, so that an error quotes the text as it was typed.
func (b binder) respellUnit(path string, n *node, read func(*node) *Problem, clean func(string) string) *node {
	if read(n) == nil {
		return n
	}
	cleaned := &node{kind: kindString, text: clean(strings.Join(strings.Fields(n.text), " ")), line: n.line}
	if read(cleaned) != nil {
		return n
	}
	b.storeAs(path, cleaned)
	return cleaned
}

// storeAs replaces a value in the stored copy of the file, which the previous release must read too.
func (r *report) storeAs(path string, n *node) {
	if r.values != nil {
		r.values[path] = n
	}
}

// respellForm handles the spellings that the previous release knows too.
func (b binder) respellForm(path string, n *node, target any) *node {
	text := func(s string) *node { return &node{kind: kindString, text: s, line: n.line} }
	switch target.(type) {
	case *Units, *Rate, *Money, *ByteSize, *int, *int64:
		return b.respellNumber(path, n)
	case *Code:
		if n.kind == kindString && signedInteger().MatchString(n.text) {
			return &node{kind: kindNumber, text: n.text, line: n.line}
		}
	case *Auth:
		return withBearer(n)
	case *Document:
		top := *n // extensions hold anchors, as in Compose files
		top.fields = slices.DeleteFunc(slices.Clone(n.fields), func(f field) bool { return f.key == "$schema" || strings.HasPrefix(f.key, "x-") })
		return &top
	}
	if n.kind != kindString {
		return n
	}
	switch target.(type) {
	case *Percent:
		return text(strings.Replace(n.text, " %", "%", 1))
	case *Duration:
		return text(respellDuration(n.text))
	case *Per:
		word := strings.TrimPrefix(strings.ToLower(n.text), "1 ")
		if _, known := perWords[word]; known {
			return text(word)
		}
		return text(cmp.Or(map[string]string{"second": "1s", "1d": "day"}[word], respellDuration(n.text)))
	}
	return n
}

func (b binder) respellNumber(path string, n *node) *node {
	if thousandsDot().MatchString(n.text) && (strings.HasSuffix(n.text, "0") || strings.HasSuffix(path, ".limit")) {
		b.warn(path, n.text+" is read with a decimal point, as less than a thousand", "if thousands are meant, write "+strings.Replace(n.text, ".", "", 1))
	}
	if n.kind != kindString {
		return n
	}
	switch m := scaledNumber().FindStringSubmatch(n.text); {
	case groupedNumber().MatchString(n.text):
		return &node{kind: kindNumber, text: ungroup.Replace(n.text), line: n.line}
	case m != nil:
		return &node{kind: kindString, text: m[1] + strings.Replace(m[2], "K", "k", 1), line: n.line}
	case decimalComma().MatchString(n.text):
		b.unreadable(path, &Problem{Message: quote(n.text) + " has a comma that is not a thousands separator", Remedy: "write decimals with a point, such as 1.5"})
		return nil
	}
	return n
}

func respellDuration(text string) string {
	m := spelledTime().FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return text
	}
	count, _ := strconv.ParseInt(m[1], 10, 64)
	unit := cmp.Or(perWords[cmp.Or(m[3], "day")], Duration(time.Second))
	return fmt.Sprintf("%ds", count*int64(unit/Duration(time.Second)))
}

// withBearer writes out the auth type bearer as the header that it stands for.
func withBearer(auth *node) *node {
	i := slices.IndexFunc(auth.fields, func(f field) bool { return f.key == "type" && strings.EqualFold(f.value.text, "bearer") })
	if i < 0 {
		return auth
	}
	out, line := *auth, auth.fields[i].line
	out.fields = slices.Delete(slices.Clone(auth.fields), i, i+1)
	for _, f := range [][2]string{{"type", AuthHeader}, {"header", "Authorization"}, {"template", "Bearer {key}"}} {
		if !out.has(f[0]) {
			out.fields = append(out.fields, field{f[0], line, &node{kind: kindString, text: f[1], line: line}})
		}
	}
	return &out
}

// choiceRemedy lists the values of a oneof tag. The tag of an auth type lacks bearer, which is only a spelling.
func choiceRemedy(path, choice string) string {
	if strings.HasSuffix(path, "auth.type") {
		choice += " bearer"
	}
	return "use one of: " + choice
}
