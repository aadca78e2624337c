// Package items reads and writes the requests and responses of routes that return one item for each
// id of a list, and decides which ids are added to a request. Package turn stores the items.
// Instants are nanoseconds of the node's clock.
package items

import (
	"net/url"
	"slices"
	"strings"
)

const (
	maxIDLength = 128
	// maxOthers bounds the other parameters in bytes, because they are in the key of every item.
	maxOthers = 512
)

// Syntax is what a route accepts.
type Syntax struct {
	Param        string
	OtherParams  []string
	MaxIDs       int
	MaxURLLength int
}

// Parse splits a query into its distinct ids, sorted, and its other parameters. It returns no ids for
// a query that it does not fully understand.
func (s *Syntax) Parse(query string) (ids []string, others string) {
	var kept []string
	for parameter := range strings.SplitSeq(query, "&") {
		name, value := decodeParameter(parameter)
		switch {
		case name == s.Param && ids == nil:
			ids = strings.SplitN(value, ",", s.MaxIDs+1)
		case slices.Contains(s.OtherParams, name):
			kept = append(kept, parameter)
		default:
			return nil, ""
		}
	}
	others = strings.Join(kept, "&")
	if len(ids) > s.MaxIDs || len(others) > maxOthers || strings.Contains(others, ";") || slices.ContainsFunc(ids, isUnusual) {
		return nil, ""
	}
	slices.Sort(ids)
	return slices.Compact(ids), others
}

// Count returns the length of the list in a query, with repeated ids.
func (s *Syntax) Count(query string) int {
	for parameter := range strings.SplitSeq(query, "&") {
		if name, value := decodeParameter(parameter); name == s.Param {
			return strings.Count(value, ",") + 1
		}
	}
	return 0
}

// decodeParameter returns an empty text for a part with a broken escape.
func decodeParameter(parameter string) (name, value string) {
	name, value, _ = strings.Cut(parameter, "=")
	name, _ = url.QueryUnescape(name)
	value, _ = url.QueryUnescape(value)
	return name, value
}

// isUnusual reports whether a provider might return the id under another spelling, such as in lower case.
func isUnusual(id string) bool {
	return id == "" || len(id) > maxIDLength || strings.ContainsFunc(id, endsID)
}

func endsID(c rune) bool {
	return !('a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '_')
}

// Enlarge appends as many candidates to the list of a query as the limits allow, and leaves its
// other bytes as they are. base is the length of the URL without the query.
func (s *Syntax) Enlarge(query string, base int, candidates []string) (enlarged string, added []string) {
	parameters := strings.Split(query, "&")
	room := s.MaxURLLength - base - len(query)
	for i, parameter := range parameters {
		name, value := decodeParameter(parameter)
		if name != s.Param {
			continue
		}
		own := strings.Count(value, ",") + 1
		for _, id := range candidates {
			room -= len(",") + len(id)
			if room < 0 || own+len(added) >= s.MaxIDs {
				break
			}
			added = append(added, id)
		}
		parameters[i] += suffix(added)
	}
	return strings.Join(parameters, "&"), added
}

func suffix(added []string) string {
	if len(added) == 0 {
		return ""
	}
	return "," + strings.Join(added, ",")
}
