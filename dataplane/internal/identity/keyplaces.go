package identity

import (
	"slices"
	"strings"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

// KeyPlaces are the header fields, in lower case, and the query parameters from which one vendor
// takes a key. Authorization is in no list: it is always searched, and does not pass beside a key.
type KeyPlaces struct{ Headers, Params []string }

// HasHeader reports whether a field of that name, in any case, is one of the places.
func (p *KeyPlaces) HasHeader(name []byte) bool {
	return slices.ContainsFunc(p.Headers, func(header string) bool { return http1.EqualFold(name, header) })
}

// HasParam reports whether a parameter of that name, without escapes, is one of the places.
func (p *KeyPlaces) HasParam(name []byte) bool {
	return slices.ContainsFunc(p.Params, func(param string) bool { return string(name) == param })
}

// vendorPlaces has the vendors that take a key from more than one place. It goes by the header of
// the provider's auth and not by its preset, so that it holds for stored documents too.
var vendorPlaces = []KeyPlaces{
	{[]string{"x-goog-api-key"}, []string{"key", "$key", "access_token"}},
	{[]string{"x-cg-pro-api-key", "x-cg-demo-api-key"}, []string{"x_cg_pro_api_key", "x_cg_demo_api_key"}},
	{[]string{"x-cmc_pro_api_key"}, []string{"CMC_PRO_API_KEY"}},
}

// VendorPlaces are all places of the vendor that takes a key as auth sends it. They are empty for
// most vendors.
func VendorPlaces(auth config.Auth) KeyPlaces {
	for _, places := range vendorPlaces {
		if slices.Contains(places.Headers, strings.ToLower(auth.Header)) {
			return places
		}
		// Other vendors have a parameter of the same name, and other uses for the remaining ones.
		if auth.Param == places.Params[0] {
			return KeyPlaces{Headers: places.Headers}
		}
	}
	return KeyPlaces{}
}
