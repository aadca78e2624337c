package items

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
)

func FuzzQuery(f *testing.F) {
	for _, query := range []string{"ids=a,b&vs=usd", "vs&%69ds=a%2Ca", "ids=a&ids=b", "ids=%", "ids=a,,B"} {
		f.Add(query)
	}
	s := Syntax{Param: "ids", OtherParams: []string{"vs"}, MaxIDs: 3, MaxURLLength: 30}
	f.Fuzz(func(t *testing.T, query string) {
		ids, others := s.Parse(query)
		if ids == nil {
			return
		}
		enlarged, added := s.Enlarge(query, 10, []string{"y", "z"})
		want := slices.Compact(slices.Sorted(slices.Values(append(ids, added...))))
		got, rest := s.Parse(enlarged)
		if !slices.Equal(got, want) || rest != others || len(enlarged) > max(20, len(query)) {
			t.Errorf("%q became %q", query, enlarged)
		}
	})
}

func FuzzResponse(f *testing.F) {
	for _, body := range []string{` {"b" : [1, 2], "\u0061":null}`, `{"a":1}{}`, "a 0 {\x00", "a 0 1\x00b 5 \x00"} {
		f.Add([]byte(body))
	}
	ids := []string{"a", "b"}
	f.Fuzz(func(t *testing.T, body []byte) {
		found, _, _ := Split(body, ids)
		for _, all := range [][]Item{found, Decode(body)} {
			object := AppendObject(nil, all, ids)
			if !json.Valid(object) || !bytes.Equal(object, AppendObject(nil, Decode(Encode(all)), ids)) {
				t.Errorf("%q became %q", body, object)
			}
		}
	})
}

func TestWantedIsBounded(t *testing.T) {
	var w Wanted
	value := []byte("1")
	for i := range 2 * maxGroups {
		w.Learn(Group{byte(i)}, []Item{{"a", value, 3}, {"b", value, 2}, {"c", value, 1}, {"x", nil, 0}}, 2, int64(i))
		w.Touch(Group{}, []string{"b"}, int64(i))
	}
	if ids, _ := w.Candidates(Group{}, nil); len(w.groups) != maxGroups || !slices.Equal(ids, []string{"b", "c"}) {
		t.Errorf("%d groups, ids %q", len(w.groups), ids)
	}
}
