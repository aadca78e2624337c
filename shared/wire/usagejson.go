package wire

import (
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf8"
)

// UnmarshalJSON has a fast path, because a query by caller reads hundreds of thousands of rows.
func (u *Usage) UnmarshalJSON(text []byte) error {
	if quick := *u; quick.readPlain(string(text)) {
		*u = quick
		return nil
	}
	type fields Usage
	return json.Unmarshal(text, (*fields)(u))
}

// readPlain reads valid JSON that has the usual fields of a row, without blanks or escapes. It reports
// false for anything else.
func (u *Usage) readPlain(text string) bool {
	members, ok := strings.CutPrefix(text, `{"`)
	if !ok || strings.Contains(text, `\`) || !utf8.ValidString(text) {
		return false
	}
	for member := range strings.SplitSeq(strings.TrimSuffix(members, "}"), `,"`) {
		name, value, _ := strings.Cut(member, `":`)
		switch name {
		case "p":
			ok = readPlainText(&u.Provider, value)
		case "a":
			ok = readPlainText(&u.Account, value)
		case "plan":
			ok = readPlainText(&u.Plan, value)
		case "name":
			ok = readPlainText(&u.Name, value)
		case "caller":
			ok = readPlainText(&u.Caller, value)
		case "r":
			ok = readWhole(&u.Rule, value)
		case "n":
			ok = readWhole(&u.Requests, value)
		case "c":
			ok = readWhole(&u.Charged, value)
		case "d":
			ok = readWhole(&u.Refused, value)
		case "s":
			ok = readWhole(&u.Saved, value)
		case "m":
			ok = readWhole(&u.MoreCalls, value)
		default:
			ok = false
		}
		if !ok {
			return false
		}
	}
	return true
}

func readPlainText(field *string, value string) bool {
	*field = strings.Trim(value, `"`)
	return len(value) == len(*field)+2 && !strings.Contains(*field, `"`)
}

func readWhole[T int | int64](field *T, value string) bool {
	whole, err := strconv.Atoi(value)
	*field = T(whole)
	return err == nil
}
