package jsonrpc

import "strconv"

// At is the value at a place in a JSON text, by the names on the way to it; an element of
// an array has its number for a name. It is a string with its quotes, a number or a word, as
// it is written; nil where there is none of these. What follows it is not looked at.
func At(text []byte, path []string) []byte {
	text = skipSpace(text)
	for _, name := range path {
		if len(text) == 0 {
			return nil
		}
		switch text[0] {
		case '{':
			text = named(text[1:], name)
		case '[':
			text = numbered(text[1:], name)
		default:
			return nil
		}
	}
	if len(text) == 0 || text[0] == '{' || text[0] == '[' {
		return nil
	}
	n, err := scalar(text)
	if err != nil {
		return nil
	}
	return text[:n]
}

// named begins with the first member of that name in the inside of an object; nil if there
// is none.
func named(inside []byte, key string) []byte {
	for {
		if inside = skipSpace(inside); len(inside) > 0 && inside[0] == ',' {
			inside = skipSpace(inside[1:])
		}
		quoted, err := text(inside)
		if err != nil {
			return nil
		}
		n, err := name(inside)
		if err != nil {
			return nil
		}
		if string(inside[1:quoted-1]) == key {
			return skipSpace(inside[n:])
		}
		if _, inside, err = value(inside[n:]); err != nil {
			return nil
		}
	}
}

// numbered begins with an element in the inside of an array; nil if there is none.
func numbered(inside []byte, number string) []byte {
	left, err := strconv.Atoi(number)
	if err != nil {
		return nil
	}
	for ; left > 0; left-- {
		_, rest, ok := element(inside)
		if !ok {
			return nil
		}
		inside = rest
	}
	if inside = skipSpace(inside); len(inside) > 0 && inside[0] == ',' {
		inside = skipSpace(inside[1:])
	}
	return inside
}

// Elements calls f with each value of an array, in order, until f returns false. A text
// that is no array has none.
func Elements(text []byte, f func(v []byte) bool) {
	if text = skipSpace(text); len(text) == 0 || text[0] != '[' {
		return
	}
	for inside := text[1:]; ; {
		v, rest, ok := element(inside)
		if !ok || !f(v) {
			return
		}
		inside = rest
	}
}
