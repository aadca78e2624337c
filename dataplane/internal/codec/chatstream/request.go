// Package chatstream edits streamed completions in OpenAI's format. Such a stream states its usage only
// on request, and hidden reasoning can cost many times the visible text.
package chatstream

import (
	"bytes"
	"slices"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

const (
	options = "stream_options"
	option  = "include_usage"
)

// IsRoute reports whether a POST to the path may be such a stream.
func IsRoute(path []byte) bool {
	return bytes.HasSuffix(bytes.TrimRight(path, "/"), []byte("/completions"))
}

// MaxGrowth is more than an Edit adds to a body, in bytes.
const MaxGrowth = 64

// Edit replaces a part of a request body.
type Edit struct {
	at       int
	old, new string
}

// Apply edits the body, in place if it has the capacity.
func (e Edit) Apply(body []byte) []byte {
	return slices.Replace(body, e.at, e.at+len(e.old), []byte(e.new)...)
}

// Undo restores the body that Apply has got.
func (e Edit) Undo(body []byte) []byte { return Edit{e.at, e.new, e.old}.Apply(body) }

// AskForUsage returns the edit that makes a request ask for its usage. It reports false if the request is no
// stream, asks already, or is malformed.
func AskForUsage(body []byte) (Edit, bool) {
	const member = `"` + option + `":true`
	request := jsonrpc.Whole(body)
	if string(lastMember(request, "stream")) != "true" {
		return Edit{}, false
	}
	offset := func(part []byte) int { return cap(body) - cap(part) }
	given := lastMember(request, options)
	asked := lastMember(given, option)
	switch {
	case given == nil:
		return Edit{at: offset(request) + len(request) - 1, new: `,"` + options + `":{` + member + `}`}, true
	case string(given) == "null", given[0] == '{' && len(bytes.TrimSpace(given[1:])) == 1:
		return Edit{offset(given), string(given), `{` + member + `}`}, true
	case given[0] == '{' && asked == nil:
		return Edit{at: offset(given) + 1, new: member + `,`}, true
	case string(asked) == "false", string(asked) == "null":
		return Edit{offset(asked), string(asked), "true"}, true
	}
	return Edit{}, false
}

// NamesOption reports whether the body of an error is about what AskForUsage adds.
func NamesOption(body []byte) bool {
	return bytes.Contains(body, []byte(options)) || bytes.Contains(body, []byte(option))
}

// lastMember is a value in valid JSON, or nil. Of repeated members the last one counts, as for providers.
func lastMember(object []byte, name string) (value []byte) {
	if len(object) == 0 || object[0] != '{' {
		return nil
	}
	for key, v := range jsonrpc.Members(object) {
		if string(jsonrpc.Unescape(key)) == name {
			value = v
		}
	}
	return value
}
