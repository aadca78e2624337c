package config

import (
	"slices"
	"strings"
)

// ItemRoute is a GET route whose query has a list of ids, and whose response is a JSON object keyed by them.
type ItemRoute struct {
	// Path is a pattern of what follows the provider's prefix.
	Path string `json:"path"`
	// Param is the query parameter with the ids, separated by commas.
	Param string `json:"param"`
	// OtherParams are the parameters that a request may have besides.
	OtherParams []string `json:"other_params,omitempty"`
	// MaxIDs and MaxURLLength are the provider's limits for one request.
	MaxIDs       int `json:"max_ids" range:"2..1000"`
	MaxURLLength int `json:"max_url_length" range:"100..32000"`
}

func (r *report) itemRoute(path string, route ItemRoute, prefix string) {
	for _, required := range [][2]string{
		{"path", `name the route, such as "/simple/price"`},
		{"param", "name the query parameter with the ids, such as ids"},
		{"max_ids", "set the maximum number of ids that the provider accepts in one request, such as 100"},
		{"max_url_length", "set the provider's maximum URL length in bytes, such as 2000"},
	} {
		if at := child(path, required[0]); !r.given(at) {
			r.refuse(at, "is missing", required[1])
		}
	}
	at := child(path, "path")
	if r.given(at) && (!strings.HasPrefix(route.Path, "/") || strings.ContainsAny(route.Path, "?&")) {
		r.refuse(at, "is not a path", `write one such as "/simple/price", without a query`)
	}
	r.patternAfterPrefix(at, route.Path, prefix)
	if r.given(child(path, "param")) {
		r.parameterName(child(path, "param"), route.Param)
	}
	for i, name := range route.OtherParams {
		r.parameterName(item(child(path, "other_params"), i), name)
	}
	if slices.Contains(route.OtherParams, route.Param) {
		r.refuse(child(path, "other_params"), "includes the id parameter (param)", "remove it from this list")
	}
}

func (r *report) parameterName(path, name string) {
	if name == "" || strings.ContainsAny(name, "?&=;,#%* ") {
		r.refuse(path, "is not a valid query parameter name", "write one name, without a value or escapes")
	}
}
