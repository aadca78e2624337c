package jsonpath

import "bytes"

// Events takes the data out of server-sent events that arrive in pieces. The zero value is at the
// beginning.
type Events struct {
	column  int  // bytes of the line that have matched dataField
	other   bool // the line has another field
	afterCR bool
}

const dataField = "data:"

var lineEnd = []byte{'\n'}

// Next returns the first part of an event's data in a piece, or that an event has ended, and what follows.
func (e *Events) Next(piece []byte) (data, rest []byte, ended bool) {
	for len(piece) > 0 {
		c, afterCR := piece[0], e.afterCR
		e.afterCR = c == '\r'
		switch {
		case c == '\n' && afterCR:
		case c == '\n' || c == '\r':
			blank, isData := e.column == 0 && !e.other, e.column == len(dataField)
			e.column, e.other = 0, false
			if blank {
				return nil, piece[1:], true
			} else if isData {
				return lineEnd, piece[1:], false
			}
		case e.other || e.column == len(dataField):
			n := bytes.IndexByte(piece, '\n')
			if n < 0 {
				n = len(piece)
			}
			if cr := bytes.IndexByte(piece[:n], '\r'); cr >= 0 {
				n = cr
			}
			if !e.other {
				return piece[:n], piece[n:], false
			}
			piece = piece[n:]
			continue
		case c == dataField[e.column]:
			e.column++
		case e.column > 0 || c < 0x80: // else a byte-order mark
			e.other = true
		}
		piece = piece[1:]
	}
	return nil, nil, false
}
