package config

import "strings"

// Units are abbreviated in many ways, and copied from nginx. Each function here returns the clean
// spelling, or its argument if that is clean, wrong or ambiguous.

var (
	typedRate     = lazyRegexp(`^([0-9][0-9.,_]*) *([kKMG]?) *(?i:(?:r|reqs?|requests?|calls?|q)? *(/|per|p) *([a-z]+))$`)
	typedSize     = lazyRegexp(`(?i)^([0-9]+) *(?:([kmgt])(i|b|ib)?|b|bytes?)$`)
	typedTimePart = lazyRegexp(`([0-9.]+) *([A-Za-z]+) *`)
	typedTimeUnit = lazyRegexp(`(?i)^(?:(ms|msecs?|milliseconds?)|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?)$`)
)

// cleanTimeUnit returns ms, s, m, h or d. M may be a minute or a month.
func cleanTimeUnit(word string) string {
	switch m := typedTimeUnit().FindStringSubmatch(word); {
	case m == nil, word == "M":
		return word
	case m[1] != "":
		return "ms"
	}
	return strings.ToLower(word[:1])
}

func cleanDuration(text string) string {
	return typedTimePart().ReplaceAllStringFunc(text, func(part string) string {
		m := typedTimePart().FindStringSubmatch(part)
		if thousandsDot().MatchString(m[1]) {
			return part
		}
		return m[1] + cleanTimeUnit(m[2])
	})
}

func cleanRate(text string) string {
	m := typedRate().FindStringSubmatch(text)
	if m == nil || !groupedNumber().MatchString(m[1]) || thousandsDot().MatchString(m[1]) {
		return text
	}
	count, unit := ungroup.Replace(m[1])+map[string]string{"k": "e3", "K": "e3", "M": "e6", "G": "e9"}[m[2]], m[4]
	if strings.EqualFold(m[3], "p") { // RPM is never per month.
		unit = strings.ToLower(unit)
	}
	rate, problem := parseRate(count + "/" + cleanTimeUnit(unit))
	if problem != nil {
		return text
	}
	return rate.String()
}

// cleanSize reads a bare k, m, g or t as binary, as nginx and Docker do.
func cleanSize(text string) string {
	switch m := typedSize().FindStringSubmatch(text); {
	case m == nil:
		return text
	case m[2] == "", strings.EqualFold(m[3], "b"):
		return m[1] + strings.ToUpper(m[2]) + "B"
	default:
		return m[1] + strings.ToUpper(m[2]) + "iB"
	}
}

func cleanPreset(name string) string {
	return strings.NewReplacer("_", "-", " ", "-").Replace(strings.ToLower(strings.TrimSpace(name)))
}
