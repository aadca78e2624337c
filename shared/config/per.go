package config

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Per is the length of a window: a duration, or minute, hour, day, week or month.
type Per struct {
	word   string   // a key of perWords; empty = a duration
	length Duration // 0 = a month
}

var perWords = map[string]Duration{
	"minute": Duration(time.Minute), "hour": Duration(time.Hour),
	"day": Duration(24 * time.Hour), "week": Duration(7 * 24 * time.Hour), "month": 0,
}

// PerMonth is a month.
var PerMonth = Per{word: "month"}

// Length is that of the window; 0 is a month.
func (p Per) Length() time.Duration { return time.Duration(p.length) }

// String is the form that Parse reads.
func (p Per) String() string {
	if p.word != "" {
		return p.word
	}
	return p.length.String()
}

// MarshalText is String.
func (p Per) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

const perRemedy = `write a duration such as "10s", or minute, hour, day, week or month`

func (p *Per) read(n *node) *Problem {
	if length, found := perWords[n.text]; found && n.kind == kindString {
		*p = Per{n.text, length}
		return nil
	}
	var length Duration
	if problem := length.read(n); problem != nil {
		if n.kind != kindNumber {
			problem.Remedy = perRemedy
		}
		return problem
	}
	const longest = Duration(366 * 24 * time.Hour)
	if length < Duration(time.Second) || length > longest {
		return &Problem{Message: length.String() + " is out of range", Remedy: "use 1s to 8784h"}
	}
	if length%Duration(time.Millisecond) != 0 {
		return &Problem{Message: length.String() + " is finer than a millisecond", Remedy: perRemedy}
	}
	*p = Per{length: length}
	return nil
}

// ClockTime is a reading of a clock, "06:30", for a week also with its day: "sunday" or
// "sunday 06:30".
type ClockTime struct {
	Weekday int      // 1 = Monday to 7; 0 = none is named
	Time    Duration // since midnight, in whole minutes
}

var weekdays = []string{"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"}

// String is the form that Parse reads.
func (c ClockTime) String() string {
	text := time.Time{}.Add(time.Duration(c.Time)).Format("15:04")
	if c.Weekday > 0 {
		text = weekdays[c.Weekday-1] + " " + text
	}
	return text
}

// MarshalText is String.
func (c ClockTime) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

func (c *ClockTime) read(n *node) *Problem {
	const remedy = `write hours and minutes in quotes, such as "06:30"`
	if n.kind != kindString {
		return wrongType(n, "a time of day", remedy)
	}
	day, clock, both := strings.Cut(n.text, " ")
	weekday := slices.Index(weekdays, day) + 1
	switch {
	case weekday == 0:
		clock, both = n.text, true
	case !both:
		*c = ClockTime{Weekday: weekday}
		return nil
	}
	t, err := time.Parse("15:04", clock)
	if err != nil {
		return &Problem{Message: quote(n.text) + " is not a time of day", Remedy: remedy}
	}
	*c = ClockTime{weekday, Duration(t.Hour())*Duration(time.Hour) + Duration(t.Minute())*Duration(time.Minute)}
	return nil
}

// Words are what text or a number of an answer is compared with: one value or a list.
type Words []Word

// Word is text, a number, true or false, as the document has it.
type Word struct {
	Text string // of a number the shortest decimal form
	kind kind
}

// MarshalJSON writes a single word without a list.
func (w Words) MarshalJSON() ([]byte, error) {
	if len(w) == 1 {
		return w[0].MarshalJSON()
	}
	return encode([]Word(w))
}

// MarshalJSON keeps the type.
func (w Word) MarshalJSON() ([]byte, error) {
	if w.kind == kindString {
		return encode(w.Text)
	}
	return []byte(w.Text), nil
}

func (w *Words) read(n *node) *Problem {
	items := n.items
	if n.kind != kindList {
		items = []*node{n}
	}
	var words Words
	for i, item := range items {
		word := Word{item.text, item.kind}
		switch item.kind {
		case kindString, kindBool:
		case kindNumber:
			text, err := jsonNumber(item.text)
			if err != nil {
				return &Problem{Message: quote(item.text) + " " + err.Error(), Remedy: "write a plain decimal number"}
			}
			word.Text = text
		default:
			return wrongType(item, "text or a number", "write one value, or a list of them")
		}
		if word.Text == "" {
			return &Problem{Message: "word " + strconv.Itoa(i+1) + " is empty", Remedy: "write the value to match"}
		}
		words = append(words, word)
	}
	if len(words) == 0 {
		return &Problem{Message: "the list is empty", Remedy: "write at least one word"}
	}
	*w = words
	return nil
}
