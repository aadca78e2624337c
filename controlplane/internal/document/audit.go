package document

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"apiproxy.internal/shared/config"
)

const (
	// maxAuditBytes bounds the differences of one audit entry, so that the entry stays within 8 KiB.
	maxAuditBytes = 6 << 10
	// maxAuditValue is the size beyond which a value is split into its members, or cut.
	maxAuditValue = 400
)

var (
	// routinePath matches limits, totals and the commands that leave no lasting change.
	routinePath = regexp.MustCompile(`^(rate_limit|plans|budgets|breakers|nodes|cache)\b|^callers\.[^.]+\.budgets\b|\.windows\.[^.]+\.used$`)
	// destinationPath matches the settings that decide where a secret goes, and who may use it.
	destinationPath = regexp.MustCompile(`\b(upstream|url|auth|keys|tokens|egress_proxy|tls|unknown_callers|allowed_ips)\b`)
	// urlOrigin matches the scheme, host and port of a URL.
	urlOrigin = regexp.MustCompile(`^\w+://[^/?#]*`)
	// keyLike matches a run of the characters of which keys consist.
	keyLike = regexp.MustCompile(`[\w-]+`)
)

// IsRoutine reports whether a difference concerns only limits, totals, breakers, nodes or the cache.
func (d Difference) IsRoutine() bool { return routinePath.MatchString(d.Path) }

// Changed is the difference that a command makes. A nil value is absent.
func Changed(path string, from, to any) Difference {
	d := Difference{Path: path}
	if from != nil {
		d.Old = text(from)
	}
	if to != nil {
		d.New = text(to)
	}
	return d
}

// ForAudit masks all text that looks like a key, and keeps as many differences as fit into an entry.
// Destinations of secrets come first and routine changes last, so that a large change cannot hide one.
func ForAudit(all []Difference) (kept []Difference, omitted int) {
	var parts []Difference
	for _, d := range all {
		parts = appendParts(parts, d.Path, decoded(d.Old), decoded(d.New))
	}
	slices.SortStableFunc(parts, func(a, b Difference) int { return cmp.Compare(auditRank(a), auditRank(b)) })
	size := 0
	for i, d := range parts {
		size += encodedSize(d)
		if size > maxAuditBytes {
			return parts[:i], len(parts) - i
		}
	}
	return parts, 0
}

func encodedSize(d Difference) int {
	encoded, _ := json.Marshal(d) // Its values came from the encoder.
	return len(encoded) + 1
}

func auditRank(d Difference) int {
	switch {
	case d.IsRoutine():
		return 2
	case destinationPath.MatchString(d.Path):
		return 0
	}
	return 1
}

func decoded(raw json.RawMessage) any {
	value, err := readJSON(raw)
	if err != nil {
		return absent{}
	}
	return value
}

// appendParts appends one difference, or those of the members of a large object or list.
func appendParts(parts []Difference, path string, from, to any) []Difference {
	if reflect.DeepEqual(from, to) {
		return parts
	}
	before, after := members(from), members(to)
	isSmall := len(text(from)) <= maxAuditValue && len(text(to)) <= maxAuditValue
	if isSmall || len(before)+len(after) == 0 {
		return append(parts, Difference{Path: shortened(path), Old: text(masked(from)), New: text(masked(to))})
	}
	names := slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		parts = appendParts(parts, path+name, member(before, name), member(after, name))
	}
	return parts
}

// members returns the members of an object or list by the suffix of their path, such as .name or [0].
func members(value any) map[string]any {
	all := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			all["."+name] = inner
		}
	case []any:
		for i, inner := range value {
			all["["+strconv.Itoa(i)+"]"] = inner
		}
	}
	return all
}

// masked hides a key that somebody has put into a URL, or in place of a variable's name.
func masked(value any) any {
	switch value := value.(type) {
	case map[string]any:
		clean := make(map[string]any, len(value))
		for name, inner := range value {
			clean[name] = masked(inner)
		}
		return clean
	case []any:
		clean := make([]any, len(value))
		for i, inner := range value {
			clean[i] = masked(inner)
		}
		return clean
	case string:
		return shortened(maskedText(value))
	}
	return value
}

// maskedText leaves the host of a URL, because the audit has to show where keys were sent.
func maskedText(value string) string {
	origin := urlOrigin.FindString(value)
	return origin + keyLike.ReplaceAllStringFunc(value[len(origin):], func(word string) string {
		if config.LooksLikeKey(word) {
			return "redacted"
		}
		return word
	})
}

func shortened(value string) string {
	if len(value) <= maxAuditValue {
		return value
	}
	return strings.ToValidUTF8(value[:maxAuditValue], "") + "..."
}
