package forward

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/identity"
	"apiproxy.internal/dataplane/internal/upstream/credential"
)

// Rules are an operator's exceptions from the families, as patterns of names in any
// case, in which "*" stands for any text. Pass counts more than Drop.
type Rules struct {
	Drop, Pass []string
	Set        map[string]string // values by exact name; only for requests
}

// Filter decides which fields pass in one direction. Immutable.
type Filter struct {
	table      *table
	drop, pass []string // lower case
	// Of requests only.
	strip             string // lower case; "" = nothing
	id                string // the same
	others            identity.KeyPlaces
	passAuthorization bool
	passTraceParent   bool
	fixedNames        []string // of Rules.Set, in lower case
	fixedLines        []byte   // the same fields as they are sent
}

var requestTable, answerTable = newTable(requestFamilies), newTable(answerFamilies)

// RequestFilter lets through what a provider may see of a request: nothing that
// stops by its family or by the rules, that the credential uses, or that has the
// name under which the node sends its own id ("" = it does not).
func RequestFilter(rules Rules, c *credential.Credential, idHeader string) *Filter {
	f := AnswerFilter(rules)
	f.table, f.strip, f.id, f.passAuthorization = requestTable, c.StripHeader, strings.ToLower(idHeader), c.PassAuthorization
	f.others = c.StripOthers
	for _, name := range slices.Sorted(maps.Keys(rules.Set)) {
		f.fixedNames = append(f.fixedNames, strings.ToLower(name))
		f.fixedLines = append(f.fixedLines, name+": "+rules.Set[name]+"\r\n"...)
	}
	f.passTraceParent = f.Passes(traceParent)
	return f
}

// AnswerFilter lets through what a caller may see of a provider's answer.
func AnswerFilter(rules Rules) *Filter {
	return &Filter{table: answerTable, drop: http1.LowerPatterns(rules.Drop), pass: http1.LowerPatterns(rules.Pass)}
}

// Passes decides by the name alone; what Connection names is for IsNamed.
func (f *Filter) Passes(name []byte) bool {
	if f.strip != "" && http1.EqualFold(name, f.strip) || f.id != "" && http1.EqualFold(name, f.id) || f.others.HasHeader(name) {
		return false
	}
	if f.fixedNames != nil && http1.MatchesAny(f.fixedNames, name) {
		return false
	}
	k := f.table.find(name)
	switch {
	case k == authorization:
		return f.passAuthorization
	case k.settled():
		return false
	case f.table == requestTable && bytes.IndexByte(name, '_') >= 0:
		// Some servers read such a name as if it had hyphens.
		if k = f.hyphened(name); k.settled() {
			return false
		}
		return http1.MatchesAny(f.pass, name)
	case len(f.drop)+len(f.pass) == 0:
		return k == passes
	}
	return http1.MatchesAny(f.pass, name) || k == passes && !http1.MatchesAny(f.drop, name)
}

// hyphened is the kind of the name as servers read it that know no underscores.
func (f *Filter) hyphened(name []byte) kind {
	var buf [64]byte
	if len(name) > len(buf) {
		return secret
	}
	twin := buf[:copy(buf[:], name)]
	for i, c := range twin {
		if c == '_' {
			twin[i] = '-'
		}
	}
	if f.strip != "" && http1.EqualFold(twin, f.strip) || f.id != "" && http1.EqualFold(twin, f.id) {
		return secret
	}
	return f.table.find(twin)
}

// Keeps reports whether a field of an answer may be stored with it: what is left of a
// quota holds for one moment only, whatever the rules say.
func (f *Filter) Keeps(name []byte) bool { return f.table.find(name) != quota }

// appendFields copies the client's fields that may pass, byte for byte.
func appendFields(dst []byte, r *Request) []byte {
	named := NamesFields(r.Fields)
	for _, f := range r.Fields {
		if !r.Filter.Passes(f.Name) || named && IsNamed(r.Fields, f.Name) || r.TraceParent != nil && replaces(r, f.Name) {
			continue
		}
		dst = append(append(dst, f.Name...), ':', ' ')
		dst = append(append(dst, f.Value...), '\r', '\n')
	}
	if r.TraceParent != nil && r.Filter.passTraceParent {
		dst = append(append(dst, traceParent...), ':', ' ')
		dst = append(append(dst, r.TraceParent...), '\r', '\n')
	}
	if r.Filter != nil {
		dst = append(dst, r.Filter.fixedLines...)
	}
	return dst
}

var traceParent = []byte("traceparent")

// replaces reports whether a field of the caller's is about a trace that r does not continue,
// or about the span before ours.
func replaces(r *Request, name []byte) bool {
	return http1.EqualFold(name, "traceparent") || r.NewTrace && http1.EqualFold(name, "tracestate")
}

// maxNamed bounds the names in Connection fields that IsNamed compares. Whoever
// sends more means harm: names times fields would be a costly product.
const maxNamed = 32

// NamesFields reports whether a Connection field names other fields, so that
// the usual message is spared a search per field.
func NamesFields(fields []http1.Field) bool { return slices.ContainsFunc(fields, http1.NamesOthers) }

// IsNamed reports whether a Connection field names this one, which then belongs
// to one hop (RFC 9110 §7.6.1). With more than 32 names in all it says that of
// every field.
func IsNamed(fields []http1.Field, name []byte) bool {
	seen := 0
	for _, f := range fields {
		if !http1.EqualFold(f.Name, "connection") {
			continue
		}
		for list := f.Value; len(list) > 0; {
			var item []byte
			item, list = http1.NextItem(list)
			if seen++; seen > maxNamed || bytes.EqualFold(item, name) {
				return true
			}
		}
	}
	return false
}

// HidesAll reports whether so much is named that the provider sees no field of the
// caller's. The key of a cache, to which a Connection of many words without a name
// means nothing, would not tell such a request from others.
func HidesAll(fields []http1.Field) bool {
	return NamesFields(fields) && IsNamed(fields, noName)
}

var noName = []byte{0}

func hasPrefixFold(name []byte, lower string) bool {
	return len(name) >= len(lower) && http1.EqualFold(name[:len(lower)], lower)
}
