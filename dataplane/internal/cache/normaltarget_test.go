package cache

import (
	"net/url"
	"reflect"
	"strings"
	"testing"
)

// A server has to read the same parameters from a query and from its normal form.
func FuzzNormalizeTarget(f *testing.F) {
	for _, query := range []string{"", "b=1&a=%2c&b=0", "a=%26&%61=2", "a=%%32%36", "b=1;a=2&a=3", "&&=", "a=%252C+%2B", "a=%2", "a=0&%&%61"} {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		normal := string(NormalizeTarget([]byte("/p?" + query)))
		want, _ := url.ParseQuery(query)
		got, _ := url.ParseQuery(strings.TrimPrefix(normal, "/p?"))
		if !reflect.DeepEqual(got, want) || string(NormalizeTarget([]byte(normal))) != normal {
			t.Errorf("%q became %q", query, normal)
		}
	})
}
