package forward

import "testing"

func TestLocation(t *testing.T) {
	for _, row := range []struct{ value, base, key, want string }{
		{"/v1/coins/", "", "", "/x/v1/coins/"},
		{"/", "", "", "/x/"},
		{"/v1?a=/b#c", "", "", "/x/v1?a=/b#c"},
		{"/x/v1", "", "", "/x/x/v1"}, // the provider knows nothing of our prefix
		// Below the upstream's base path, and behind the key.
		{"/base/v1", "/base", "", "/x/v1"},
		{"/base", "/base", "", "/x"},
		{"/base?a", "/base", "", "/x?a"},
		{"/v2/key/y", "", "/v2/key", "/x/y"},
		{"/base/v2/key?y", "/base", "/v2/key", "/x?y"},
		{"/v2/keys/y", "", "/v2/key", "/x/v2/keys/y"},
		// What cannot be reached through us, or needs no help.
		{"/other/v1", "/base", "", "/other/v1"},
		{"/based", "/base", "", "/based"},
		{"//other.test/v1", "", "", "//other.test/v1"},
		{"https://other.test/v1", "", "", "https://other.test/v1"},
		{"next", "", "", "next"},
		{"../v1", "", "", "../v1"},
		{"?page=2", "", "", "?page=2"},
		{"", "", "", ""},
	} {
		if got := Location([]byte(row.value), []byte("/x"), row.base, []byte(row.key)); string(got) != row.want {
			t.Errorf("%q below %q%q: %q, want %q", row.value, row.base, row.key, got, row.want)
		}
	}
}
