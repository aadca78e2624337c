package identity

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
	"apiproxy.internal/shared/config"
)

const (
	made     = config.TokenPrefix + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	stranger = config.TokenPrefix + "ZZZZZZZZZZZZZZZZZZZZZZZZZZ"
	own      = "my+own/token"
)

func table() *Table[string] {
	t := NewTable[string]()
	for token, name := range map[string]string{made: "made", own: "own", "ambiguous": ""} {
		t.SetToken(sha256.Sum256([]byte(token)), name)
	}
	return t
}

func basic(pair string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(pair))
}

func TestTake(t *testing.T) {
	header := config.Auth{Type: config.AuthHeader, Header: "X-Key", Template: "key={key};"}
	param := config.Auth{Type: config.AuthQuery, Param: "apikey"}
	for _, c := range []struct {
		auth               config.Auth
		field, query, want string
	}{
		{header, "x-PROXY-token: " + own, "a=1", "[own] false [] a=1"},
		{header, "Authorization: bearer  " + own, "", "[own] false [] "},
		{header, "Authorization: " + own, "", "[own] false [] "},
		{header, basic("anybody:" + own), "", "[own] false [] "},
		{header, basic(made + ":"), "", "[made] false [] "},
		{header, "X-Key: key=" + own + ";", "", "[own] false [] "},
		{header, "X-Key: " + own, "", "[own] false [] "},
		{header, "X-Other: Bearer " + made, "", "[made] false [] "},
		{header, "A: 1", "a=1&proxy_token=my%2Bown%2ftoken;b=%", "[own] false [A] a=1;b=%"},
		{header, "A: 1", "proxy%5Ftoken=" + own + "&&b", "[own] false [A] &b"},
		{header, `Authorization: Bearer "` + made + `"`, "", "[made] false [] "},
		{header, "Authorization: Bearer Bearer " + made, "", "[made] false [] "},
		{header, "Authorization: Basic " + made, "", "[made] false [] "},
		{header, basic(":'" + made + "'"), "", "[made] false [] "},
		{param, "A: 1", "apikey=%22" + made + "%22", "[made] false [A] "},
		{header, "A: 1", "other=" + made, "[made] false [A] "},
		{param, "A: 1", "a=1&apikey=" + own, "[own] false [A] a=1"},
		{param, "Authorization: Bearer " + made, "proxy_token=" + own, "[own made] false [] "},

		{param, "Authorization: Bearer of-the-provider", "apikey=dummy&x=" + own, "[] false [Authorization] apikey=dummy&x=" + own},
		{param, "Authorization: Basic !", "q=" + config.TokenPrefix, "[] false [Authorization] q=" + config.TokenPrefix},
		{header, "X-Key: dummy", "=" + own, "[] false [X-Key] =" + own},

		{header, "X-Proxy-Token: wrong", "", "[] true [] "},
		{header, "X-Proxy-Token:", "", "[] true [] "},
		{header, "A: 1", "proxy_token", "[] true [A] "},
		{header, "Authorization: Bearer " + made[:20], "", "[] true [] "},
		{header, basic(":" + stranger), "", "[] true [] "},
		{header, "X-Key: ambiguous", "", "[] true [] "},
		{param, "X-Proxy-Token: " + own, "apikey=" + stranger, "[own] true [] "},
	} {
		fields, err := http1.ParseFields(nil, []byte(c.field+"\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		var s Search[string]
		fields, query := s.Take(table(), new(PlacesOf(c.auth)), fields, []byte(c.query))
		var names []string
		for _, f := range fields {
			names = append(names, string(f.Name))
		}
		if got := fmt.Sprintf("%v %v %v %s", s.Found, s.Unknown, names, query); got != c.want {
			t.Errorf("%s ?%s: got %q, want %q", c.field, c.query, got, c.want)
		}
	}
}

func TestNarrowestRangeCounts(t *testing.T) {
	all := NewTable[string]()
	for _, prefix := range []string{"10.2.0.0/16", "10.0.0.0/8", "10.2.3.4/32", "2001:db8::/64"} {
		all.SetAddresses(netip.MustParsePrefix(prefix), prefix)
	}
	for addr, want := range map[string]string{
		"10.1.1.1": "10.0.0.0/8", "10.2.3.5": "10.2.0.0/16", "::ffff:10.2.3.4": "10.2.3.4/32", "2001:db8::1": "2001:db8::/64", "11.0.0.1": "", "::1": "",
	} {
		if got := all.At(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s is in %q, want %q", addr, got, want)
		}
	}
}

func TestHide(t *testing.T) {
	text := "/" + config.TokenPrefix + config.GenerateToken() + "/" + made + "X"
	if got, want := string(Hide([]byte(text))), "/"+config.TokenPrefix+"redacted/redactedX"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzTake(f *testing.F) {
	f.Add("Bearer "+made, "a=%zz;proxy_token="+made+"&b")
	f.Add("Bearer '"+made+"'", "a")
	f.Add("Basic Og==", "a&&;b=%4")
	f.Fuzz(func(t *testing.T, value, query string) {
		var s Search[string]
		raw := []byte(query)
		fields, rest := s.Take(table(), &Places{}, []http1.Field{{Name: []byte([]string{"X-Any", "Authorization"}[len(query)%2]), Value: []byte(value)}}, raw)
		if string(raw) != query {
			t.Fatal("the request's bytes have changed")
		}
		if len(s.Found) == 0 && !s.Unknown && (len(fields) != 1 || string(rest) != query) {
			t.Errorf("a request without a token became %q ?%s", fields, rest)
		}
		if bytes.Contains(rest, []byte(made)) || (len(fields) > 0 && strings.Contains(value, made)) {
			t.Errorf("the token stays: %q ?%s", fields, rest)
		}
	})
}
