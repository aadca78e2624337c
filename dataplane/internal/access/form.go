package access

import (
	"bytes"
	"errors"
	"slices"

	"apiproxy.internal/dataplane/internal/metering"
	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

// Many upstreams take parameters from a form as from the query, and others ignore the form. So a
// form can only add reasons for a refusal.

// maxConflicts bounds the values of a form that differ from those of the query.
const maxConflicts = 32

var errConflicts = errors.New("the form has more than 32 values that conflict with query parameters")

// Form decides on the parameters in the whole body of a request whose head has passed. It returns
// the reason for a refusal, or nothing.
func (p Policy) Form(q *metering.Request, content Content, body []byte, memory *memlimit.Memory) (denial *Denial) {
	if len(p) == 0 || !metering.DeclaresForm(q.Fields) {
		return nil
	}
	copies := memlimit.Claim{Of: memory}
	defer copies.Release()
	form, err := readForm(q, body, &copies)
	if errors.Is(err, errNoMemory) {
		return NoMemory
	}
	readings, ok := readingsOf(q, form.alone)
	if !ok {
		return &Denial{Reason: severalOverrides}
	}
	for _, l := range p {
		for _, r := range readings[1:] {
			if err != nil && l.readsForm(&r) {
				return l.unreadable(err.Error())
			}
			denial = l.checkForm(r, content, form, &copies)
			if denial != nil {
				return denial
			}
		}
	}
	return nil
}

// readsForm reports whether a parameter in a form could make the list refuse a folded reading.
func (l *List) readsForm(r *reading) bool {
	m := l.anyQuery
	if l.kind == allow {
		m = l.folded
	}
	return slices.ContainsFunc(m.Literal(r.method, r.path, r.query, r.fields).Candidates(), func(rule int) bool {
		return l.rules[rule].Query != "" && (l.kind == allow || l.refuses(rule))
	})
}

func (l *List) checkForm(r reading, content Content, form formText, copies *memlimit.Claim) (denial *Denial) {
	if len(form.alone) == 0 {
		return nil
	}
	queries := [][]byte{r.query}
	switch {
	case !l.readsForm(&r): // The form may still have changed the method.
	case l.kind == allow:
		rivals, err := rivalQueries(r.query, form.alone, copies)
		if err != nil {
			return l.failed(err)
		}
		r.rivals = rivals
	default:
		queries = append(queries, form.alone, form.afterQuery, form.beforeQuery)
	}
	for _, query := range queries {
		r.query = query
		c := l.candidates(&r, content)
		if !slices.ContainsFunc(c.rules, l.passes) {
			return l.reason(c.rules[len(c.rules)-1], "this request with the parameters of its form")
		}
		if slices.ContainsFunc(c.rules, l.refuses) {
			return l.unreadable(sentAsForm)
		}
	}
	return nil
}

// rivalQueries has the query once for each other value that the form gives one of its parameters.
func rivalQueries(query, form []byte, copies *memlimit.Claim) (rivals [][]byte, err error) {
	parameters := bytes.Split(query, []byte{'&'})
	places := map[string][]int{}
	for i, parameter := range parameters {
		name, _, _ := bytes.Cut(parameter, []byte{'='})
		places[string(name)] = append(places[string(name)], i)
	}
	for parameter := range bytes.SplitSeq(form, []byte{'&'}) {
		name, _, _ := bytes.Cut(parameter, []byte{'='})
		at := places[string(name)]
		if at == nil || bytes.Equal(parameter, parameters[at[0]]) {
			continue
		}
		if !claim(copies, len(parameter)) {
			return nil, errNoMemory
		}
		rival := slices.Clone(parameters)
		for _, i := range at {
			rival[i] = nil
		}
		rival[at[0]] = parameter
		rivals = append(rivals, bytes.Join(rival, []byte{'&'}))
		if len(rivals) > maxConflicts {
			return nil, errConflicts
		}
	}
	return rivals, nil
}
