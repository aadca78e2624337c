package forward

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/shared/config"
)

func TestMountPath(t *testing.T) {
	query := &credential.Credential{StripParam: "key", Query: []byte("key=secret")}
	path, err := credential.Compile(config.Auth{Type: config.AuthPath, Template: "/v2/{key}", KeyAfter: &[]string{"/nft/v3"}, Value: &config.SecretRef{Env: "KEY"}},
		func(config.SecretRef) (string, error) { return "secret", nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		scheme, base string
		key          *credential.Credential
		ref, want    string // want is empty if ref stays
	}{
		{"https", "", query, "https://up.test/a?key=secret&p=%5B2#f", "/x/a?p=%5B2#f"},
		{"https", "", query, "/a?key=secret", "/x/a"},
		{"https", "", query, "HTTPS://UP.test:443?p=2", "/x/?p=2"},
		{"https", "", query, "http://up.test", "/x/"},
		{"https", "", query, "//up.test/a", "/x/a"},
		{"https", "/b", path, "https://up.test/b/v2/secret/a", "/x/a"},
		{"https", "/b", path, "https://up.test/b/nft/v3/secret/a", "/x/nft/v3/a"},
		{"https", "", path, "https://up.test/docs", ""},
		{"https", "/b", query, "https://up.test/bb", ""},
		{"http", "", query, "https://up.test/a", ""},
		{"https", "", query, "https://up.test:8443/a", ""},
		{"https", "", query, "https://up.test.other.test/a", ""},
		{"https", "", query, "https://up.test@other.test/a", ""},
		{"https", "", query, "https://up.test//other.test/a", ""},
		{"https", "", query, "?from=https://up.test/a", ""},
	} {
		m := Mount{Prefix: []byte("/x"), Scheme: row.scheme, Host: "up.test", BasePath: row.base, Credential: row.key}
		if row.want == "" {
			row.want = row.ref
		}
		if got := m.Path([]byte(row.ref)); string(got) != row.want {
			t.Errorf("%s: got %s, want %s", row.ref, got, row.want)
		}
	}
}

func TestAppendLink(t *testing.T) {
	got := AppendLink(nil, []byte(`<a,b>; title="\"<c>", <d>; rel=next, <e`), func(dst, ref []byte) []byte { return append(append(dst, '/'), ref...) })
	if want := `</a,b>; title="\"<c>", </d>; rel=next, <e`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAppendOrigin(t *testing.T) {
	for host, want := range map[string]string{"[::1]:8443": "https://[::1]:8443", "": "", `a"b`: "", "a>b": ""} {
		if got := AppendOrigin(nil, []http1.Field{{Name: []byte("Host"), Value: []byte(host)}}, true); string(got) != want {
			t.Errorf("%q: got %q, want %q", host, got, want)
		}
	}
}
