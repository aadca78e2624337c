package http1

import "time"

// The forms of an HTTP-date (RFC 9110 §5.6.7) without their " GMT"; the third one,
// time.ANSIC, has none.
const (
	fixdate = "Mon, 02 Jan 2006 15:04:05"
	rfc850  = "Monday, 02-Jan-06 15:04:05"
)

// ParseDate reads an HTTP-date in upper or lower case (RFC 9111 §4.2). Only the form
// that fits is tried, because a layout that does not costs an allocation.
func ParseDate(value []byte) (time.Time, bool) {
	layout := time.ANSIC
	if n := len(value) - len(" GMT"); n > 0 && EqualFold(value[n:], " gmt") {
		if value, layout = value[:n], rfc850; n == len(fixdate) {
			layout = fixdate
		}
	}
	date, err := time.Parse(layout, string(value))
	return date, err == nil
}

// Date is when an answer was made by its origin's clock, or when it was received if
// it does not say (RFC 9110 §6.6.1).
func Date(answer []Field, received time.Time) time.Time {
	if value, ok := Get(answer, "date"); ok {
		if date, valid := ParseDate(value); valid {
			return date
		}
	}
	return received
}
